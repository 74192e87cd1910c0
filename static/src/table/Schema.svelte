<script lang="ts">
  import RefreshCw from "@lucide/svelte/icons/refresh-cw";
  import { messageOf, run } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import type { Document } from "../api/types";
  import type { TableInfo } from "../lib/catalog.svelte";
  import { formatCount, plural } from "../lib/format";
  import type { TableName } from "./edits";
  import { FIELDS_MAX, ITEMS, summarize, type FieldSummary } from "./schema";

  let { place, info }: { place: TableName; info: TableInfo } = $props();

  /** Number of evenly spaced positions at which documents are sampled. */
  const SLICES = 20;
  const SLICE_ROWS = 50;

  let documents = $state.raw<Document[] | null>(null);
  let total = $state(0);
  let failure = $state<string | null>(null);
  const fields = $derived(documents ? summarize(documents) : []);

  // Skipping in the order of the key does not read the skipped documents.
  async function look(): Promise<void> {
    const table = tableQuery(place.database, place.table);
    const ordered = reql`${table}.orderBy({index: ${info.primary_key}})`;
    try {
      total = await run<number>(reql`${table}.count()`);
      documents =
        total <= SLICES * SLICE_ROWS
          ? await run<Document[]>(reql`${ordered}.coerceTo("array")`)
          : await run<Document[]>(
              reql`r.range(${SLICES}).concatMap(n => ${ordered}.skip(n.mul(${Math.floor(total / SLICES)})).limit(${SLICE_ROWS}).coerceTo("array")).coerceTo("array")`,
            );
      failure = null;
    } catch (error) {
      failure = messageOf(error);
    }
  }

  void look();

  const percent = (share: number): string => (share > 0 && share < 0.01 ? "< 1 %" : `${share > 0.99 && share < 1 ? 99 : Math.round(share * 100)} %`);
  const nameOf = ({ path }: FieldSummary): string => (path.at(-1) === ITEMS ? "each item" : (path.at(-1) ?? ""));
</script>

<div class="page">
  <header>
    <p class="soft" role="status">
      {#if documents === null}{failure ? "" : "Reading documents…"}
      {:else if documents.length < total}{plural(fields.length, "field")} in a sample of {formatCount(documents.length)} of {plural(total, "document")}
      {:else}{plural(fields.length, "field")} in {plural(documents.length, "document")}{/if}{fields.length >= FIELDS_MAX ? "; there are more" : ""}
    </p>
    <span class="spacer"></span>
    <button class="button" type="button" onclick={look}><RefreshCw />{documents && documents.length < total ? "Read again" : "Reload"}</button>
  </header>
  {#if failure}<p class="notice" role="alert">{failure}</p>{/if}
  {#if documents?.length === 0}<p class="soft">The table is empty. Its fields appear here once it has documents.</p>{/if}
  {#if fields.length > 0}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <div class="card scroll-x" tabindex="0" role="region" aria-label="Fields">
      <table class="table">
        <thead><tr><th>Field</th><th class="number">Present</th><th>Types</th><th>Values</th></tr></thead>
        <tbody>
          {#each fields as field (JSON.stringify(field.path))}
            <tr>
              <td class="name" style:padding-left="{16 + (field.path.length - 1) * 18}px">
                <code class:item={field.path.at(-1) === ITEMS}>{nameOf(field)}</code>
                {#if field.path.length === 1 && field.path[0] === info.primary_key}<span class="tag accent">primary key</span>{/if}
              </td>
              <td class="number">{percent(field.share)}</td>
              <td>
                <span class="types">
                  {#each field.types as { type, share } (type)}
                    <span class="type {type}"><span class="part" style:width="{Math.max(share * 60, 3)}px"></span>{type}{#if share < 1}&nbsp;<span class="soft">{percent(share)}</span>{/if}</span>
                  {/each}
                </span>
              </td>
              <td class="values">
                {#if field.range}<span class="figures">{field.range[0]}{#if field.range[1] !== field.range[0]}&nbsp;– {field.range[1]}{/if}</span>
                {:else if field.values.length > 0}
                  {#each field.values as { text, share } (text)}<span class="tag" title={text}>{text || "(empty)"} · {percent(share)}</span>{/each}
                {:else if field.unique}<span class="soft">all different</span>{/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
  {/if}
</div>

<style>
  .name {
    white-space: nowrap;
  }

  .item {
    color: var(--ink-soft);
    font-family: var(--font-text);
  }

  .types {
    display: flex;
    flex-wrap: wrap;
    gap: 2px var(--space-4);
  }

  .type {
    display: inline-flex;
    align-items: center;
    white-space: nowrap;
  }

  .part {
    height: 8px;
    margin-right: 6px;
    border-radius: 2px;
    background: var(--accent);
  }

  .string .part {
    background: var(--code-string);
  }

  .number .part {
    background: var(--code-number);
  }

  .null .part {
    background: var(--line-strong);
  }

  .values {
    min-width: 320px;
  }

  .values .tag {
    max-width: 260px;
    margin: 1px 4px 1px 0;
    overflow: hidden;
    text-overflow: ellipsis;
  }
</style>

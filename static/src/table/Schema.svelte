<script lang="ts">
  import RefreshCw from "@lucide/svelte/icons/refresh-cw";
  import { untrack } from "svelte";
  import { messageOf, run } from "../api/client";
  import { reql } from "../api/reql";
  import type { Document } from "../api/types";
  import Message from "../components/Message.svelte";
  import { isFiltering, type Filter } from "../grid/address";
  import type { Condition } from "../grid/conditions";
  import FilterBar from "../grid/FilterBar.svelte";
  import { select } from "../grid/selection";
  import type { GridSettings } from "../grid/settings.svelte";
  import type { TableInfo } from "../lib/catalog.svelte";
  import { formatCount, formatShare, plural } from "../lib/format";
  import { href } from "../lib/route";
  import { typeOfColumn } from "./declarations";
  import DeclaredColumns from "./DeclaredColumns.svelte";
  import Distribution from "./Distribution.svelte";
  import type { TableName } from "./edits";
  import Routines from "./Routines.svelte";
  import { FIELDS_MAX, ITEMS, summarize, type FieldSummary } from "./schema";

  let { place, info, settings }: { place: TableName; info: TableInfo; settings: GridSettings } = $props();

  /** A type of a field, and the condition that finds its values. */
  interface Shown {
    type: string;
    share: number;
    condition: Condition;
  }

  /** Tables up to this size get a random sample, which costs a scan but does not distort histograms. */
  const SCANNED_MAX = 1_000_000;
  /** Number of evenly spaced positions at which larger tables are sampled. */
  const SLICES = 20;
  const SLICE_ROWS = 50;

  let documents = $state.raw<Document[] | null>(null);
  let total = $state(0);
  let failure = $state<string | null>(null);
  const fields = $derived(documents ? summarize(documents) : []);
  const noun = $derived(isFiltering(settings.filter) ? "matching document" : "document");
  let rounds = $state(0);

  async function look(filter: Filter, signal: AbortSignal): Promise<void> {
    const { rows, count } = await select(place, filter, signal);
    // Skipping in the order of the key does not read the skipped documents.
    const slices = reql`r.range(${SLICES}).concatMap(n => ${rows}.orderBy({index: ${info.primary_key}}).skip(n.mul(${Math.floor(count / SLICES)})).limit(${SLICE_ROWS}).coerceTo("array"))`;
    const sample = count <= SLICES * SLICE_ROWS ? rows : count <= SCANNED_MAX || isFiltering(filter) ? reql`${rows}.sample(${SLICES * SLICE_ROWS})` : slices;
    documents = await run<Document[]>(reql`${sample}.coerceTo("array")`, {}, signal);
    total = count;
  }

  $effect(() => {
    void rounds;
    const leaving = new AbortController();
    documents = null;
    failure = null;
    const { filter } = settings;
    untrack(() => look(filter, leaving.signal)).catch((error: unknown) => leaving.signal.aborted || (failure = messageOf(error)));
    return () => leaving.abort();
  });

  const linkTo = (...conditions: Condition[]): string => href(["tables", place.database, place.table], settings.parameters({ filter: settings.narrowed(...conditions) }));
  const nameOf = ({ path }: FieldSummary): string => (path.at(-1) === ITEMS ? "each item" : (path.at(-1) ?? ""));

  /** A declared column has its declared type, however its values are stored. JSON can still have any. */
  function typesOf({ path, types }: FieldSummary): Shown[] {
    const declared = path.length === 1 ? typeOfColumn(info, path[0] ?? "") : "";
    const stored = types.map(({ type, share }): Shown => ({ type, share, condition: { path, operator: "type", value: type } }));
    if (!declared || declared.startsWith("json")) return stored;
    const nulls = stored.filter(({ type }) => type === "null");
    const share = 1 - (nulls[0]?.share ?? 0);
    return share > 0 ? [{ type: declared, share, condition: { path, operator: "present", value: null } }, ...nulls] : nulls;
  }
</script>

<FilterBar {settings} sample={() => documents ?? []} />
<div class="page">
  {#if info.columns}<DeclaredColumns {info} />{/if}
  <Routines {info} />
  <header>
    <p class="soft" role="status">
      {#if documents === null}{failure ? "" : "Reading documents…"}
      {:else if documents.length < total}{plural(fields.length, "field")} in a sample of {formatCount(documents.length)} of {plural(total, noun)}
      {:else}{plural(fields.length, "field")} in {plural(documents.length, noun)}{/if}{fields.length >= FIELDS_MAX ? "; there are more" : ""}
    </p>
    <span class="spacer"></span>
    {#if fields.length > 0}<p class="soft">Click a bar or a value to see its documents.</p>{/if}
    <button class="button" type="button" onclick={() => (rounds += 1)}><RefreshCw />Reload</button>
  </header>
  {#if failure}<p class="notice" role="alert"><Message text={failure} /></p>{/if}
  {#if documents?.length === 0 && !isFiltering(settings.filter)}<p class="soft">The table is empty. Its fields appear here once it has documents.</p>{/if}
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
              <td class="number">{formatShare(field.share)}</td>
              <td>
                <span class="types">
                  {#each typesOf(field) as { type, share, condition } (type)}
                    <a class="type {type}" href={linkTo(condition)}><span class="part" style:width="{Math.max(share * 60, 3)}px"></span>{type}{#if share < 1}&nbsp;<span class="soft">{formatShare(share)}</span>{/if}</a>
                  {/each}
                </span>
              </td>
              <td class="values"><Distribution {field} {linkTo} /></td>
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
    color: inherit;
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

  @media (width < 760px) {
    tr {
      display: grid;
      grid-template-columns: minmax(0, 1fr) auto;
      padding-block: var(--space-1);
      border-bottom: 1px solid var(--line);
    }

    .table :is(th, td) {
      min-width: 0;
      padding: 2px var(--space-4);
      border: 0;
    }

    th:nth-child(n + 3) {
      display: none;
    }

    td:nth-child(n + 3) {
      grid-column: 1 / -1;
    }
  }
</style>

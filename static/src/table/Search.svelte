<script lang="ts">
  import SearchIcon from "@lucide/svelte/icons/search";
  import { messageOf, run } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import type { Document } from "../api/types";
  import Failure from "../components/Failure.svelte";
  import { isWritable, type TableInfo } from "../lib/catalog.svelte";
  import { plural } from "../lib/format";
  import { identityOf } from "../lib/values";
  import { printKey } from "../text";
  import DocumentPanel from "./DocumentPanel.svelte";
  import { editing } from "./editing.svelte";
  import type { TableName } from "./edits";
  import type { IndexStatus } from "./indexes";
  import { partsOf } from "./marks";

  let { place, info, indexes }: { place: TableName; info: TableInfo; indexes: IndexStatus[] } = $props();

  interface Match {
    score: number;
    doc: Document;
    highlights: (string | null)[];
  }

  const RESULTS_MAX = 50;
  const PAUSE_MS = 150;

  const texts = $derived(indexes.filter(({ kind }) => kind === "text").map(({ index }) => index));
  let chosen = $state("");
  const index = $derived(texts.includes(chosen) ? chosen : texts[0]);
  let typed = $state("");
  let matches = $state.raw<Match[] | null>(null);
  let searching = $state(false);
  let failure = $state<string | null>(null);
  let opened = $state.raw<Document | null>(null);

  // Search shortly after the last key. Answers to earlier texts are ignored.
  $effect(() => {
    void editing.version;
    const [text, of] = [typed.trim(), index];
    searching = text !== "" && of !== undefined;
    if (text === "" || of === undefined) {
      matches = failure = null;
      return;
    }
    let current = true;
    const timer = setTimeout(() => {
      const query = reql`${tableQuery(place.database, place.table)}.getNearest({text: ${text}, highlight: true}, {index: ${of}, maxResults: ${RESULTS_MAX}})`;
      run<Match[]>(query).then(
        (found) => current && ([matches, failure, searching] = [found, null, false]),
        (error: unknown) => current && ([matches, failure, searching] = [null, messageOf(error), false]),
      );
    }, PAUSE_MS);
    return () => {
      current = false;
      clearTimeout(timer);
    };
  });
</script>

<div class="page">
  <div class="bar" role="search">
    <label class="box"><SearchIcon /><input class="input" type="search" aria-label="Search" placeholder={'Words, "a phrase", begin*, -without'} bind:value={typed} /></label>
    {#if texts.length > 1}
      <select class="input index" aria-label="Index" bind:value={() => index, (next) => (chosen = next ?? "")}>
        {#each texts as name (name)}<option value={name}>{name}</option>{/each}
      </select>
    {/if}
    <p class="soft" role="status">
      {#if searching}Searching…{:else if matches}{matches.length >= RESULTS_MAX ? `The best ${RESULTS_MAX} documents` : plural(matches.length, "document")}{/if}
    </p>
  </div>
  <Failure error={failure} />
  {#if texts.length === 0}<p class="notice info">This table has no text index yet.</p>{/if}
  {#if matches && matches.length > 0}
    <ol class="card results">
      {#each matches as { doc, highlights } (identityOf(doc, info.primary_key))}
        <li>
          <button type="button" onclick={() => (opened = doc)}>
            <code>{printKey(info, doc)?.slice(0, 60)}</code>
            {#each highlights as excerpt, at (at)}
              {#if excerpt}<span class="excerpt">{#each partsOf(excerpt) as { text, marked }, part (part)}{#if marked}<mark>{text}</mark>{:else}{text}{/if}{/each}</span>{/if}
            {/each}
          </button>
        </li>
      {/each}
    </ol>
  {/if}
</div>
{#if opened}
  {#key opened}
    <DocumentPanel {place} {indexes} primaryKey={info.primary_key} document={opened} readOnly={!isWritable(info)} onclose={() => (opened = null)} onopen={(document) => (opened = document)} />
  {/key}
{/if}

<style>
  .bar {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-2) var(--space-3);
    align-items: center;
    margin-bottom: var(--space-3);
  }

  .box {
    position: relative;
    flex: 1 1 260px;
    max-width: 560px;
  }

  .box :global(svg) {
    position: absolute;
    top: 50%;
    left: 10px;
    width: 15px;
    height: 15px;
    color: var(--ink-faint);
    transform: translateY(-50%);
  }

  .box input {
    padding-left: 32px;
  }

  .index {
    width: auto;
  }

  li button {
    display: flex;
    flex-direction: column;
    gap: var(--space-1);
    padding: var(--space-3);
  }

  li code {
    color: var(--ink-soft);
    font-size: var(--text-small);
  }

  mark {
    border-radius: 3px;
    background: var(--surface-selected);
    color: var(--accent-ink);
    font-weight: 600;
  }
</style>

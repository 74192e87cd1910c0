<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import Trash from "@lucide/svelte/icons/trash-2";
  import { run, write } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import Confirm from "../components/Confirm.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import Message from "../components/Message.svelte";
  import { catalog, type TableInfo } from "../lib/catalog.svelte";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import type { TableName } from "./edits";
  import { functionOfIndex, type IndexStatus } from "./indexes";
  import NewIndex from "./NewIndex.svelte";
  import QuickIndex from "./QuickIndex.svelte";

  let { place, info }: { place: TableName; info: TableInfo } = $props();

  const PERIOD_MS = 500;

  // svelte-ignore state_referenced_locally
  const table = tableQuery(place.database, place.table);
  const indexes = new Poll(() => run<IndexStatus[]>(reql`${table}.indexStatus().without("function")`), PERIOD_MS);
  const configurable = $derived(session.may("config", place));
  let creating = $state(false);
  let dropping = $state<string | null>(null);

  // Reload the list of indexes when one becomes ready.
  $effect(() => {
    if (indexes.value && indexes.value.length !== info.indexes.length) void catalog.load();
  });

  async function drop(): Promise<void> {
    const name = dropping ?? "";
    await write(reql`${table}.indexDrop(${name})`);
    toasts.say(`Dropped index ${name}.`);
    await indexes.refresh();
  }
</script>

<div class="page">
  <header>
    <p class="soft">Indexes make filters and sorting fast, and search texts and vectors.</p>
    <span class="spacer"></span>
    {#if configurable}
      <div class="row creation">
        <QuickIndex {place} onmade={() => indexes.refresh()} />
        <button class="button" type="button" title="Several fields or a function; unique, multi and geospatial indexes" onclick={() => (creating = true)}><Plus />Text, vector or other index</button>
      </div>
    {/if}
  </header>
  <Failure error={indexes.failure} />
  <div class="card scroll-x" class:stale={indexes.stale}>
    <table class="table">
      <thead><tr><th>Index</th><th>Indexed value</th><th>Kind</th><th class="state">State</th><th><span class="unseen">Actions</span></th></tr></thead>
      <tbody>
        <tr>
          <td><strong>{info.primary_key}</strong></td><td><code>{info.key_columns ? `[${info.key_columns.map((name) => `row("${name}")`).join(", ")}]` : `row("${info.primary_key}")`}</code></td>
          <td><span class="tag accent">primary key</span></td><td><span class="tag good">ready</span></td><td></td>
        </tr>
        {#each indexes.value ?? [] as index (index.index)}
          <tr>
            <td><strong>{index.index}</strong></td>
            <td class="function"><code title={index.query}>{functionOfIndex(index)}</code></td>
            <td>
              {#if index.unique}<span class="tag accent">unique</span>{/if}
              {#if index.multi}<span class="tag">multi</span>{/if}
              {#if index.geo}<span class="tag">geo</span>{/if}
              {#if index.kind}<span class="tag">{index.kind}</span>{/if}
            </td>
            <td class="state">
              {#if index.error}<span class="tag bad">failed</span> <span class="soft"><Message text={index.error} /></span>
              {:else if index.ready}<span class="tag good">ready</span>
              {:else}
                <span class="row">
                  <progress class="progress" value={index.progress ?? 0} max="1" aria-label="Progress of {index.index}"></progress>
                  <span class="figures soft">{Math.round((index.progress ?? 0) * 100)} %</span>
                </span>
              {/if}
            </td>
            <td class="number">
              {#if configurable}<button class="button quiet icon" type="button" aria-label="Drop index {index.index}" title="Drop index" onclick={() => (dropping = index.index)}><Trash /></button>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    {#if indexes.loading}<Loading />{/if}
  </div>
</div>

{#if creating}<NewIndex {place} onmade={() => indexes.refresh()} onclose={() => (creating = false)} />{/if}
{#if dropping}
  <Confirm title="Drop index {dropping}?" action="Drop index" onconfirm={drop} onclose={() => (dropping = null)}>
    <p>Queries that use it will fail. You can create it again.</p>
  </Confirm>
{/if}

<style>
  .creation {
    flex-wrap: wrap;
  }

  .function {
    max-width: 420px;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .state {
    width: 240px;
  }

  @media (width < 760px) {
    .state {
      width: auto;
    }
  }
</style>

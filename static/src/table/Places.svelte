<script lang="ts">
  import { batchesOf, messageOf } from "../api/client";
  import { reql } from "../api/reql";
  import type { Document } from "../api/types";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import type { Filter } from "../grid/address";
  import FilterBar from "../grid/FilterBar.svelte";
  import { select } from "../grid/selection";
  import type { GridSettings } from "../grid/settings.svelte";
  import { isWritable, type TableInfo } from "../lib/catalog.svelte";
  import { formatCount } from "../lib/format";
  import MapView from "../map/MapView.svelte";
  import DocumentPanel from "./DocumentPanel.svelte";
  import { editing } from "./editing.svelte";
  import type { TableName } from "./edits";

  let { place, info, settings }: { place: TableName; info: TableInfo; settings: GridSettings } = $props();

  /** Maximum number of documents on the map, and their maximum length as JSON. */
  const DOCUMENTS_MAX = 100_000;
  const LENGTH_MAX = 200_000_000;

  let loaded = $state.raw<{ documents: Document[]; missing: string | null } | null>(null);
  let failure = $state<string | null>(null);
  let opened = $state.raw<Document | null>(null);

  async function load(filter: Filter, signal: AbortSignal): Promise<NonNullable<typeof loaded>> {
    const { rows, count } = await select(place, filter, signal);
    const documents: Document[] = [];
    let length = 0;
    for await (const batch of batchesOf(reql`${rows}.limit(${DOCUMENTS_MAX})`, {}, signal)) {
      documents.push(...(batch as Document[]));
      length += JSON.stringify(batch).length;
      if (length >= LENGTH_MAX) break;
    }
    const isCut = length >= LENGTH_MAX || documents.length >= DOCUMENTS_MAX;
    const missing = isCut && count > documents.length ? `Only the first ${formatCount(documents.length)} of ${formatCount(count)} documents are shown.` : null;
    return { documents, missing };
  }

  // The places of another filter are outdated.
  $effect(() => {
    void settings.filter;
    loaded = null;
  });

  // Load at the beginning and after each edit.
  $effect(() => {
    void editing.version;
    const leaving = new AbortController();
    load(settings.filter, leaving.signal).then(
      (result) => !leaving.signal.aborted && ([loaded, failure] = [result, null]),
      (error: unknown) => !leaving.signal.aborted && ([loaded, failure] = [null, messageOf(error)]),
    );
    return () => leaving.abort();
  });
</script>

<div class="places">
  <FilterBar {settings} sample={() => loaded?.documents ?? []} />
  {#if failure}
    <Failure error={failure} />
  {:else if loaded}
    {@const { documents, missing } = loaded}
    <div class="map"><MapView rows={documents} {missing} onopen={(row) => (opened = documents[row] ?? null)} /></div>
  {:else}
    <Loading />
  {/if}
</div>
{#if opened}
  <DocumentPanel {place} primaryKey={info.primary_key} document={opened} readOnly={!isWritable(info)} onclose={() => (opened = null)} />
{/if}

<style>
  .places {
    display: flex;
    flex-direction: column;
    height: 100%;
  }

  .map {
    flex: 1;
    min-height: 0;
  }

  .places > :global(.notice) {
    margin: var(--space-2) var(--space-3);
  }
</style>

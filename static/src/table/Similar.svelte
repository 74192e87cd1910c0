<script lang="ts">
  import { messageOf, run } from "../api/client";
  import { Query, reql, tableQuery } from "../api/reql";
  import type { Document } from "../api/types";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import { formatMark } from "../lib/format";
  import { identityOf, printShort } from "../lib/values";
  import type { TableName } from "./edits";
  import { functionOfIndex, type IndexStatus } from "./indexes";

  interface Props {
    place: TableName;
    primaryKey: string;
    document: Document;
    /** The vector indexes of the table. */
    vectors: IndexStatus[];
    onopen: (document: Document) => void;
    /** Whether no other document can be opened, because that would discard changes of this one. */
    locked: boolean;
  }

  let { place, primaryKey, document: shown, vectors, onopen, locked }: Props = $props();

  const RESULTS_MAX = 10;
  let chosen = $state("");
  const index = $derived(vectors.find((status) => status.index === chosen) ?? vectors[0]);
  let found = $state.raw<{ dist: number; doc: Document }[] | null>(null);
  let failure = $state<string | null>(null);

  $effect(() => {
    if (!index) return;
    let current = true;
    found = failure = null;
    const table = tableQuery(place.database, place.table);
    // The function of the index returns the vector of the document.
    const vector = reql`${table}.get(${shown[primaryKey] ?? null}).do(${new Query(functionOfIndex(index))})("vector")`;
    const nearest = reql`${vector}.do(vector => ${table}.getNearest({vector: vector}, {index: ${index.index}, maxResults: ${RESULTS_MAX + 1}}))`;
    run<{ dist: number; doc: Document }[]>(nearest).then(
      (rows) => current && ([found, failure] = [rows.filter(({ doc }) => identityOf(doc, primaryKey) !== identityOf(shown, primaryKey)).slice(0, RESULTS_MAX), null]),
      (error: unknown) => current && ([found, failure] = [null, messageOf(error)]),
    );
    return () => (current = false);
  });

  /** The first texts of a document, which help to recognise it. */
  function excerpt(doc: Document): string {
    const texts = Object.entries(doc).filter(([name, value]) => name !== primaryKey && typeof value === "string");
    return texts.map(([, value]) => value).join(" · ").slice(0, 160);
  }
</script>

<div class="similar">
  {#if vectors.length > 1}
    <select class="input" aria-label="Index" bind:value={() => index?.index, (next) => (chosen = next ?? "")}>
      {#each vectors as { index: name } (name)}<option value={name}>{name}</option>{/each}
    </select>
  {/if}
  {#if locked}<p class="notice info">Save or cancel your changes to open another document.</p>{/if}
  {#if failure}<Failure error={failure} />{:else if !found}<Loading />{/if}
  {#if found?.length === 0}<p class="soft">There are no other documents in the index.</p>{/if}
  {#if found && found.length > 0}
    <ol class="results" aria-label="Similar documents">
      {#each found as { dist, doc } (identityOf(doc, primaryKey))}
        <li>
          <button type="button" disabled={locked} onclick={() => onopen(doc)}>
            <code>{printShort(doc[primaryKey] ?? null, 40)}</code><span class="figures soft">distance {formatMark(Number(dist.toPrecision(3)))}</span>
            {#if excerpt(doc)}<span class="excerpt">{excerpt(doc)}</span>{/if}
          </button>
        </li>
      {/each}
    </ol>
  {/if}
</div>

<style>
  .similar {
    flex: 1;
    min-height: 0;
    overflow: auto;
  }

  li button {
    display: grid;
    grid-template-columns: 1fr auto;
    gap: 2px var(--space-3);
    padding: var(--space-2);
  }

  .excerpt {
    grid-column: 1 / -1;
    color: var(--ink-soft);
  }
</style>

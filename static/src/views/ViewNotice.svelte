<script lang="ts">
  import { href } from "../lib/route";
  import type { TableName } from "../table/edits";
  import ViewQuery from "./ViewQuery.svelte";
  import ViewState from "./ViewState.svelte";

  /** `query` is missing if the user may not read the configuration of the source. */
  let { place, source, query }: { place: TableName; source: string; query?: string } = $props();
</script>

<section aria-label="About this view">
  <p>
    A read-only view of <a href={href(["tables", place.database, source, ...(query === undefined ? [] : ["views"])])}>{source}</a>.
    <ViewState database={place.database} table={place.table} />
  </p>
  {#if query !== undefined}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <div class="query soft" tabindex="0" role="group" aria-label="Query of the view"><ViewQuery {query} /></div>
  {/if}
</section>

<style>
  section {
    display: grid;
    gap: var(--space-1);
    margin-top: var(--space-1);
    overflow-wrap: anywhere;
  }

  .query {
    max-height: 4.6em;
    overflow-y: auto;
  }
</style>

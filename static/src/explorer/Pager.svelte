<script module lang="ts">
  export const PAGE_ROWS = 1000;
</script>

<script lang="ts">
  import { untrack } from "svelte";
  import { formatCount } from "../lib/format";
  import { ROWS_MAX, type QueryRun } from "./run.svelte";

  /** `first` is the position of the page's first row. */
  let { run, first = $bindable() }: { run: QueryRun; first: number } = $props();

  const end = $derived(Math.min(first + PAGE_ROWS, run.rows.length));
  const isLast = $derived(end === run.rows.length);
  const isOpenEnded = $derived(run.more || run.interrupted);

  // One row beyond the page shows that there is a next one.
  $effect(() => {
    if (run.more && run.rows.length <= first + PAGE_ROWS) untrack(() => run.fetchMore());
  });
</script>

{#if run.rows.length > PAGE_ROWS}
  <div class="choices" role="group" aria-label="Pages of the result">
    <button class="button" type="button" aria-disabled={first === 0} onclick={() => (first = Math.max(first - PAGE_ROWS, 0))}>Previous</button>
    <button class="button" type="button" aria-disabled={isLast} onclick={() => isLast || (first += PAGE_ROWS)}>Next page</button>
    <p class="soft figures" aria-live="polite">
      {formatCount(first + 1)} to {formatCount(end)} of {formatCount(run.received)}{isOpenEnded ? "+" : ""}{isLast && run.more && end >= ROWS_MAX ? ". Export saves the rest, too." : ""}
    </p>
  </div>
{/if}

<style>
  .choices {
    gap: var(--space-2);
    padding-block: var(--space-2);
    border-top: 1px solid var(--line);
  }
</style>

<script lang="ts">
  import { fetchWrites } from "./remains";
  import type { QueryRun } from "./run.svelte";

  /** A query of ReQL that was sent, and has ended without a result. */
  let { run }: { run: QueryRun } = $props();

  const STAYS = "may have made some or all of its writes, and those stay. Look at the data before you run it again.";

  const stopped = $derived(run.status === "aborted" ? "The query was stopped. " : "");
  // After an error, a query without a plan is an invalid one, which has not run.
  const isRefused = $derived(run.status === "failed" && !run.isLost);
</script>

<div aria-live="polite">
  {#await fetchWrites(run.text, run.database) then writes}
    {#if writes === true || (writes === null && !isRefused)}
      <p class="notice warn" data-outcome="unknown">{stopped ? `${stopped}It` : "The query"} {STAYS}</p>
    {:else if stopped}
      <p class="notice info">{stopped}It only reads, so it has changed nothing.</p>
    {/if}
  {/await}
</div>

<style>
  .notice {
    margin: var(--space-3);
  }
</style>

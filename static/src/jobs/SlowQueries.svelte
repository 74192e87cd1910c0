<script lang="ts">
  import { run } from "../api/client";
  import { reql, systemTable } from "../api/reql";
  import Loading from "../components/Loading.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Poll } from "../lib/poll.svelte";
  import SlowQuery, { type SlowRow } from "./SlowQuery.svelte";

  const PERIOD_MS = 5000;

  const queries = new Poll(() => run<SlowRow[]>(reql`${systemTable("slow_queries")}.orderBy(r.desc("duration_total_sec"))`), PERIOD_MS);
</script>

<PollFailure poll={queries} what="the slow queries" />
{#if queries.loading}
  <Loading />
{:else if !queries.denied && queries.value}
  <ul class="card" aria-label="Slow queries">
    {#each queries.value as query (query.id)}
      <SlowQuery {query} onchange={() => queries.refresh()} />
    {:else}
      <li class="empty soft">No query took longer than 0.1 seconds in the last day. Slow queries appear here with their plans, and with advice on indexes.</li>
    {/each}
  </ul>
{/if}

<style>
  .empty {
    padding: var(--space-6);
    text-align: center;
  }
</style>

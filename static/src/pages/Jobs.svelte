<script lang="ts">
  import Running from "../jobs/Running.svelte";
  import SlowQueries from "../jobs/SlowQueries.svelte";
  import { router } from "../lib/router.svelte";
  import { session } from "../lib/session.svelte";

  const TABS = [
    { path: "#/jobs", label: "Running", table: "jobs", about: "Running queries, open transactions, indexes and views that are being built, and shards that are being copied." },
    { path: "#/jobs/slow", label: "Slow queries", table: "slow_queries", about: "Queries of the last day that took 0.1 seconds or longer. Those that differ only in their values are counted together." },
  ];
  const tabs = $derived(TABS.filter(({ table }) => session.sees(table)));
  const slow = $derived(router.route.path[1] === "slow");
  const tab = $derived(TABS[slow ? 1 : 0]);
</script>

<div class="page">
  <header>
    <div class="about">
      <h1>Jobs</h1>
      <p class="soft">{tab?.about}</p>
    </div>
    {#if tabs.length > 1}
      <nav class="segments" aria-label="Kinds of jobs">
        {#each tabs as { path, label } (path)}<a href={path} aria-current={label === tab?.label ? "page" : undefined}>{label}</a>{/each}
      </nav>
    {/if}
  </header>
  {#if slow}<SlowQueries />{:else}<Running />{/if}
</div>

<style>
  .about {
    flex: 1 1 240px;
  }
</style>

<script lang="ts">
  import Connections from "../jobs/Connections.svelte";
  import Replicas from "../jobs/Replicas.svelte";
  import Running from "../jobs/Running.svelte";
  import SlowQueries from "../jobs/SlowQueries.svelte";
  import { router } from "../lib/router.svelte";
  import { session } from "../lib/session.svelte";

  const TABS = [
    { path: "#/jobs", label: "Running", table: "jobs", View: Running, about: "Running queries, open transactions, indexes and views that are being built, shards that are being copied, timers and deliveries." },
    { path: "#/jobs/slow", label: "Slow queries", table: "slow_queries", View: SlowQueries, about: "Queries of the last day that took 0.1 seconds or longer. Those that differ only in their values are counted together." },
    { path: "#/jobs/connections", label: "Connections", table: "connections", View: Connections, about: "The open connections of all protocols, at all servers. The clients of proxies are not listed." },
    { path: "#/jobs/replicas", label: "Replicas", table: "sync_clients", View: Replicas, about: "The connected applications that keep local copies of tables. The counts begin again with each connection." },
  ];
  const tabs = $derived(TABS.filter(({ table }) => session.sees(table)));
  const tab = $derived(TABS.find(({ path }) => path === `#/jobs/${router.route.path[1]}`) ?? TABS[0]);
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
  {#if tab}<tab.View />{/if}
</div>

<style>
  .about {
    flex: 1 1 240px;
  }

  .segments {
    flex-wrap: wrap;
  }
</style>

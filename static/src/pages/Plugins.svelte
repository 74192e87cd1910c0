<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import { run, write } from "../api/client";
  import { reql, systemTable } from "../api/reql";
  import Confirm from "../components/Confirm.svelte";
  import Loading from "../components/Loading.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import InstallPlugin from "../plugins/InstallPlugin.svelte";
  import PluginCard from "../plugins/PluginCard.svelte";
  import { labelOf, type Callable, type Plugin } from "../plugins/plugins";
  import TryFunction from "../plugins/TryFunction.svelte";

  const PERIOD_MS = 3000;

  const plugins = new Poll(async () => {
    const rows = await run<Plugin[]>(reql`${systemTable("plugins")}.coerceTo("array")`);
    return rows.sort((left, right) => left.name.localeCompare(right.name) || right.version.localeCompare(left.version, "en", { numeric: true }));
  }, PERIOD_MS);
  const mayChange = $derived(session.may("config", {}) && !plugins.denied);

  let installing = $state(false);
  let trying = $state<Callable | null>(null);
  let removing = $state<Plugin | null>(null);

  async function remove(plugin: Plugin): Promise<void> {
    await write(reql`${systemTable("plugins")}.get(${plugin.id}).delete()`);
    toasts.say(`Removed ${labelOf(plugin)}.`);
    await plugins.reload();
  }
</script>

<div class="page">
  <header>
    <div>
      <h1>Plugins</h1>
      <p class="soft">Functions and text analyzers in WebAssembly or JavaScript, for queries, indexes, write hooks and changefeeds.</p>
    </div>
    <span class="spacer"></span>
    {#if mayChange}<button class="button primary" type="button" onclick={() => (installing = true)}><Plus />Plugin</button>{/if}
  </header>
  <PollFailure poll={plugins} what="plugins" />
  {#if plugins.loading}<Loading />{/if}
  <div class="stack">
    {#if plugins.value?.length === 0}
      <p class="notice info"><span>No plugins yet. <code>photondb plugin new slug</code> creates one, and <code>photondb plugin install slug</code> installs it.</span></p>
    {/if}
    {#each plugins.value ?? [] as plugin (plugin.id)}
      <PluginCard {plugin} ontry={(callable) => (trying = callable)} onremove={mayChange ? () => (removing = plugin) : undefined} />
    {/each}
  </div>
</div>

{#if installing}<InstallPlugin onclose={() => (installing = false)} onsaved={() => plugins.reload()} />{/if}
{#if trying}<TryFunction callable={trying} onclose={() => (trying = null)} oncalled={() => plugins.refresh()} />{/if}
{#if removing}
  {@const plugin = removing}
  <Confirm title="Remove {labelOf(plugin)}?" action="Remove" onconfirm={() => remove(plugin)} onclose={() => (removing = null)}>
    Queries that call it will use the highest remaining version, or fail if they name this one or none is left.
  </Confirm>
{/if}

<style>
  .stack {
    gap: var(--space-4);
  }
</style>

<script lang="ts">
  import Play from "@lucide/svelte/icons/play";
  import Trash from "@lucide/svelte/icons/trash-2";
  import { formatBytes, formatCount, formatShort } from "../lib/format";
  import { href } from "../lib/route";
  import { callablesOf, labelOf, type Callable, type Plugin } from "./plugins";

  interface Props {
    plugin: Plugin;
    ontry: (callable: Callable) => void;
    /** Missing if the user may not remove plugins. */
    onremove: (() => void) | undefined;
  }

  let { plugin, ontry, onremove }: Props = $props();

  const figures = $derived([
    ["Calls", formatCount(plugin.calls)],
    ["Errors", formatCount(plugin.errors)],
    ["Fuel per call", plugin.calls > 0 ? formatShort(Math.round(plugin.fuel / plugin.calls)) : "–"],
    ["Fuel limit", formatShort(plugin.limits.fuel)],
    ["Memory limit", formatBytes(plugin.limits.memory_bytes)],
    ["Code", formatBytes(plugin.code_bytes)],
  ]);
</script>

<section class="card" aria-label="Plugin {labelOf(plugin)}">
  <header>
    <h2>{plugin.name}</h2>
    <span class="tag accent">{plugin.version}</span>
    <span class="tag">{plugin.runtime === "wasm" ? "WebAssembly" : "JavaScript"}</span>
    <span class="spacer"></span>
    {#if onremove && plugin.used_by.length === 0}
      <button class="button quiet icon" type="button" aria-label="Remove {labelOf(plugin)}" onclick={onremove}><Trash /></button>
    {/if}
  </header>
  <div class="stack part">
    {#if plugin.description}<p>{plugin.description}</p>{/if}
    <dl class="figures">
      {#each figures as [name, value] (name)}<div><dt class="soft">{name}</dt><dd>{value}</dd></div>{/each}
    </dl>
    <p class="users">
      <span class="soft">{plugin.used_by.length > 0 ? "Used by" : "No index or write hook uses this version."}</span>
      {#each plugin.used_by as { db, table, index }, position (position)}
        {#if index === undefined}
          <span>the write hook of {db}.{table}</span>
        {:else}
          <a href={href(["tables", db, table, "indexes"])}>index {index} of {db}.{table}</a>
        {/if}
      {/each}
    </p>
  </div>
  {#each callablesOf(plugin) as callable (callable.name)}
    <div class="callable part">
      <div>
        <code>{callable.name}({callable.parameters.join(", ")}) → {callable.result ?? "words"}</code>
        {#if !callable.result}<span class="tag">analyzer</span>{/if}
        {#if callable.public}<span class="tag" title="Restricted users may call it">public</span>{/if}
        {#if callable.description}<p class="soft">{callable.description}</p>{/if}
      </div>
      <button class="button" type="button" aria-label="Try {callable.name}" onclick={() => ontry(callable)}><Play />Try</button>
    </div>
  {/each}
</section>

<style>
  section {
    overflow-wrap: anywhere;
  }

  header {
    flex-wrap: wrap;
  }

  .part {
    padding: var(--space-3) var(--space-4);
  }

  dl {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(110px, 1fr));
    gap: var(--space-2);
    margin: 0;
  }

  dt {
    font-size: var(--text-small);
  }

  dd {
    margin: 0;
  }

  .users {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-1) var(--space-4);
  }

  .callable {
    display: grid;
    grid-template-columns: 1fr auto;
    gap: var(--space-3);
    align-items: center;
    border-top: 1px solid var(--line);
  }
</style>

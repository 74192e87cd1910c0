<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import X from "@lucide/svelte/icons/x";
  import { notebook } from "./notebook.svelte";

  function pressed(event: KeyboardEvent, index: number): void {
    const step = event.key === "ArrowRight" ? 1 : event.key === "ArrowLeft" ? -1 : 0;
    const next = notebook.tabs[index + step];
    if (step === 0 || !next) return;
    notebook.activate(next);
    document.getElementById(`tab-${next.id}`)?.focus();
  }
</script>

<div class="bar">
  <div class="tabs" role="tablist" aria-label="Queries">
    {#each notebook.tabs as tab, index (tab.id)}
      {@const selected = tab === notebook.active}
      <button
        id="tab-{tab.id}"
        class="tab"
        type="button"
        role="tab"
        aria-selected={selected}
        tabindex={selected ? 0 : -1}
        onclick={() => notebook.activate(tab)}
        onauxclick={(event) => event.button === 1 && notebook.close(tab)}
        onkeydown={(event) => pressed(event, index)}
      >
        {#if tab.runs[tab.language].active}<span class="dot"></span>{/if}
        <span class="title">{tab.title}</span>
      </button>
    {/each}
  </div>
  <button class="button quiet icon" type="button" aria-label="Close this query" title="Close this query (Alt W)" onclick={() => notebook.close(notebook.active)}>
    <X />
  </button>
  <button class="button quiet icon" type="button" aria-label="New query" title="New query (Alt T)" onclick={() => notebook.open()}><Plus /></button>
</div>

<style>
  .bar {
    display: flex;
    align-items: center;
    gap: 2px;
    height: 40px;
    padding: 0 var(--space-2);
    border-bottom: 1px solid var(--line);
    background: var(--surface-sunken);
  }

  .tabs {
    display: flex;
    align-self: stretch;
    min-width: 0;
    overflow-x: auto;
    scrollbar-width: none;
  }

  .tab {
    display: flex;
    flex: none;
    align-items: center;
    gap: 6px;
    max-width: 240px;
    margin-top: 4px;
    padding: 0 var(--space-3);
    border: 1px solid transparent;
    border-bottom: 0;
    border-radius: var(--radius) var(--radius) 0 0;
    background: transparent;
    color: var(--ink-soft);
    font-family: var(--font-code);
    font-size: var(--text-small);
    cursor: pointer;
  }

  .tab:hover {
    color: var(--ink);
  }

  .tab[aria-selected="true"] {
    border-color: var(--line);
    background: var(--surface);
    color: var(--ink);
  }

  .tab:focus-visible {
    outline-offset: -2px;
  }

  .title {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .dot {
    color: var(--good);
  }
</style>

<script lang="ts">
  import ArrowDown from "@lucide/svelte/icons/arrow-down";
  import ArrowUp from "@lucide/svelte/icons/arrow-up";
  import Pin from "@lucide/svelte/icons/pin";
  import { flushSync } from "svelte";
  import Dialog from "../components/Dialog.svelte";
  import { plural } from "../lib/format";
  import { arrange, DEFAULT_LAYOUT, mark, move, type Layout } from "./layout";
  import type { GridSettings } from "./settings.svelte";

  let { settings, columns, onclose }: { settings: GridSettings; columns: string[]; onclose: () => void } = $props();

  const LISTED_MAX = 300;

  let typed = $state("");
  const layout = $derived(settings.layout);
  const matching = $derived(arrange(columns, layout).filter((name) => name.toLowerCase().includes(typed.toLowerCase())));
  const listed = $derived(matching.slice(0, LISTED_MAX));

  /** A button loses the focus when its line moves. */
  function reorder(button: HTMLElement, next: Layout): void {
    flushSync(() => settings.setLayout(next));
    button.focus();
  }

  const hideListed = (hides: boolean): void => settings.setLayout(listed.reduce((next, name) => mark(next, "hidden", name, hides), layout));
</script>

<Dialog title="Columns" {onclose}>
  <div class="row">
    <input class="input" type="search" aria-label="Find a column" placeholder="Find" bind:value={typed} />
    <button class="button" type="button" onclick={() => hideListed(false)}>Show all</button>
    <button class="button" type="button" onclick={() => hideListed(true)}>Hide all</button>
  </div>
  <ul>
    {#each listed as name, at (name)}
      {@const isPinned = layout.pinned.includes(name)}
      <li>
        <label class="check spacer">
          <input type="checkbox" bind:checked={() => !layout.hidden.includes(name), (shows) => settings.setLayout(mark(layout, "hidden", name, !shows))} />{name || "(no name)"}
        </label>
        <button class="button quiet icon" type="button" aria-label="Pin {name}" title="Pin to the left" aria-pressed={isPinned} onclick={(event) => reorder(event.currentTarget, mark(layout, "pinned", name, !isPinned))}><Pin /></button>
        {#each [["up", listed[at - 1], ArrowUp], ["down", listed[at + 1], ArrowDown]] as const as [direction, target, Arrow] (direction)}
          <button class="button quiet icon" type="button" aria-label="Move {name} {direction}" title="Move {direction}" aria-disabled={target === undefined} onclick={(event) => reorder(event.currentTarget, move(layout, columns, name, target ?? name))}><Arrow /></button>
        {/each}
      </li>
    {/each}
  </ul>
  {#if matching.length > listed.length}<p class="soft">{plural(matching.length - listed.length, "more column")} can be found by name.</p>{/if}
  {#snippet footer()}
    <button class="button" type="button" onclick={() => settings.setLayout(DEFAULT_LAYOUT)}>Reset</button>
    <button class="button primary" type="button" onclick={onclose}>Done</button>
  {/snippet}
</Dialog>

<style>
  ul {
    margin-top: var(--space-2);
  }

  li {
    display: flex;
    overflow-wrap: anywhere;
  }
</style>

<script lang="ts">
  import Funnel from "@lucide/svelte/icons/funnel";
  import X from "@lucide/svelte/icons/x";
  import type { Snippet } from "svelte";
  import type { Document } from "../api/types";
  import CodeEditor from "../components/CodeEditor.svelte";
  import Omissions from "../components/Omissions.svelte";
  import { reqlSupport } from "../editor/reql";
  import { knowledgeOf } from "../explorer/knowledge";
  import { catalog } from "../lib/catalog.svelte";
  import { plural } from "../lib/format";
  import { terms } from "../lib/terms.svelte";
  import { isFiltering, NO_FILTER, type SortKey } from "./address";
  import ConditionDialog from "./ConditionDialog.svelte";
  import { printCondition, type Condition } from "./conditions";
  import type { GridSettings } from "./settings.svelte";

  interface Props {
    settings: GridSettings;
    /** Returns documents whose fields are proposed. */
    sample: () => readonly Document[];
    /** The order, if the page uses it. */
    sort?: SortKey[];
    /** Takes the place of the conditions and the order, so that the first of them does not move the grid. */
    hint?: string;
    /** Further controls. */
    children?: Snippet;
  }

  let { settings, sample, sort = [], hint, children }: Props = $props();

  terms.load();

  const SAMPLE_ROWS = 1000;

  const filter = $derived(settings.filter);
  // The editor has one line, but a link may contain several.
  const applied = $derived(filter.text.replaceAll(/[\r\n]/g, " "));
  let typed = $derived(applied);
  let edited = $state.raw<Partial<Condition> | null>(null);
  let adder: HTMLElement;
  const support = reqlSupport(() => ({ ...knowledgeOf(settings.place.database), thisTable: settings.place.table }));

  /** Opens the form for a condition on a column. */
  export function addCondition(column: string): void {
    edited = { path: [column] };
  }

  const apply = (): void => settings.setFilter({ ...filter, text: typed.trim() });
</script>

{#snippet chip(label: string, title: string, onclick: () => void, remove: () => void)}
  <li class="tag accent">
    <button class="text" type="button" {title} {onclick}>{label}</button>
    <button type="button" aria-label="Remove: {label}" onclick={() => (remove(), adder.focus())}><X size={13} /></button>
  </li>
{/snippet}

<div class="bar">
  <div class="row filter">
    <button class="button" type="button" bind:this={adder} onclick={() => (edited = {})}><Funnel />Add filter</button>
    <div class="input">
      <CodeEditor bind:value={typed} label="Filter" language="reql" single placeholder={'or ReQL: { city: "Oslo" }'} extensions={support} onrun={apply} />
    </div>
    {#if typed.trim() !== applied}
      <button class="button" type="button" onclick={apply}>Apply</button>
    {:else if isFiltering(filter)}
      <button class="button" type="button" onclick={() => (settings.setFilter(NO_FILTER), adder.focus())}>Clear</button>
    {/if}
  </div>
  {@render children?.()}
  {#if filter.conditions.length + sort.length > 0}
    <ul aria-label="Conditions and order">
      {#each filter.conditions as condition, at (at)}
        {@render chip(printCondition(condition, catalog.declarations(settings.place)), "Change this condition", () => (edited = condition), () => settings.setFilter({ ...filter, conditions: filter.conditions.toSpliced(at, 1) }))}
      {/each}
      {#each sort as { column, descending }, at (at)}
        {@render chip(
          `${at === 0 ? "Sorted" : "then"} by ${column} ${descending ? "↓" : "↑"}`,
          "Reverse this order",
          () => settings.setSort(sort.with(at, { column, descending: !descending })),
          () => settings.setSort(sort.toSpliced(at, 1)),
        )}
      {/each}
    </ul>
  {:else if hint}
    <p class="faint">{hint}</p>
  {/if}
</div>
<Omissions notes={[settings.damaged > 0 ? `This link is damaged. The filter lacks ${plural(settings.damaged, "condition")} of it.` : null]} />
{#if edited}<ConditionDialog {settings} sample={sample().slice(0, SAMPLE_ROWS)} initial={edited} onclose={() => (edited = null)} />{/if}

<style>
  .bar,
  ul {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-2);
  }

  .bar {
    padding: var(--space-2) var(--space-3);
    border-bottom: 1px solid var(--line);
    background: var(--surface);
  }

  .filter {
    flex: 1 1 340px;
    min-width: 0;
  }

  .input {
    max-width: 640px;
    padding: 0;
    overflow: hidden;
  }

  .input :global(.editor) {
    height: 28px;
  }

  ul {
    width: 100%;
  }

  p {
    width: 100%;
    font-size: var(--text-small);
    line-height: 24px;
  }

  li {
    gap: 0;
    max-width: min(100%, 480px);
    padding: 0 2px 0 4px;
    border-radius: var(--radius);
  }

  li button {
    height: 24px;
    padding: 0 5px;
    border: 0;
    background: none;
    line-height: 0;
    cursor: pointer;
  }

  li .text {
    overflow: hidden;
    line-height: inherit;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
</style>

<script module lang="ts">
  import type { Json } from "../api/types";
  import type { SortKey } from "../grid/address";
  import type { Printed } from "../lib/values";
  import type { FileLimits } from "../table/declarations";

  /** What is known about a column. */
  export interface Heading {
    /** Labels may repeat. */
    label: string;
    type: string;
    /** Whether its values are numbers, even if they are stored as texts. Undefined leaves that to each value. */
    isNumeric: boolean | undefined;
    /** Whether it belongs to the primary key. */
    isKey?: boolean;
    print?: (value: Json) => Printed;
    /** Present for a column of files. */
    files?: FileLimits | undefined;
  }

  /** The controls of a grid whose columns can be arranged and whose cells can be selected. */
  export interface GridTools {
    sorted: readonly SortKey[];
    /** Columns that do not scroll. They must be the first ones. */
    pinned: readonly string[];
    /** With `adds`, the column sorts the ties of the current order. */
    onsort: (column: string, adds: boolean) => void;
    onmove: (column: string, target: string) => void;
    oncolumnmenu: (column: string, box: DOMRect) => void;
    oncellmenu: (box: DOMRect) => void;
    /** Called for Enter or a double click on the selected cell. */
    onedit: () => void;
    /** The columns of foreign keys. */
    linked: readonly string[];
    /** Returns the link to the row that a cell refers to. */
    linkOf: (index: number, column: string) => { label: string; href: string } | undefined;
    /** Called before such a link is followed. */
    onleave: () => void;
  }

  const DRAG_TYPE = "application/x-photondb-column";
</script>

<script lang="ts">
  import ArrowDown from "@lucide/svelte/icons/arrow-down";
  import ArrowUp from "@lucide/svelte/icons/arrow-up";
  import ChevronDown from "@lucide/svelte/icons/chevron-down";
  import KeyRound from "@lucide/svelte/icons/key-round";

  let { name, heading, isNumeric, tools }: { name: string; heading: Heading | undefined; isNumeric: boolean; tools: GridTools } = $props();

  const about = $derived([heading?.type, heading?.isKey && "primary key", tools.linked.includes(name) && "foreign key"].filter(Boolean).join(", "));
  let head: HTMLElement;
  let isTarget = $state(false);
  const key = $derived(tools.sorted.find(({ column }) => column === name));

  function openMenu(event: Event): void {
    event.preventDefault();
    event.stopPropagation();
    tools.oncolumnmenu(name, head.getBoundingClientRect());
  }

  function ondragover(event: DragEvent): void {
    isTarget = event.dataTransfer?.types.includes(DRAG_TYPE) ?? false;
    if (isTarget) event.preventDefault();
  }

  function ondrop({ dataTransfer }: DragEvent): void {
    if (dataTransfer?.types.includes(DRAG_TYPE)) tools.onmove(dataTransfer.getData(DRAG_TYPE), name);
    isTarget = false;
  }
</script>

<div
  class:target={isTarget}
  role="presentation"
  draggable="true"
  bind:this={head}
  oncontextmenu={openMenu}
  ondragstart={(event) => event.dataTransfer?.setData(DRAG_TYPE, name)}
  ondragleave={() => (isTarget = false)}
  {ondragover}
  {ondrop}
>
  <button class="sort" class:number={isNumeric} type="button" title="Sort by {name}{about && ` (${about})`}" onclick={(event) => tools.onsort(name, event.shiftKey)}>
    {#if heading?.isKey}<KeyRound />{/if}<span>{name}</span>{#if heading?.type}<span class="type">{` ${heading.type}`}</span>{/if}{#if key?.descending}<ArrowDown />{:else if key}<ArrowUp />{/if}
  </button><button type="button" tabindex="-1" aria-label="Menu of {name}" title="Sort, filter, pin, move or hide (Alt m)" aria-haspopup="menu" onclick={openMenu}><ChevronDown /></button>
</div>

<style>
  div {
    position: absolute;
    inset: 0;
    display: flex;
  }

  .target {
    background: var(--surface-selected);
  }

  button {
    display: flex;
    align-items: center;
    gap: 4px;
    padding: 0 7px 0 4px;
    border: 0;
    outline-offset: -2px;
    background: none;
    white-space: nowrap;
    cursor: pointer;
  }

  button:hover {
    color: var(--accent-ink);
  }

  button :global(svg) {
    flex: none;
    width: 13px;
    height: 13px;
  }

  .sort {
    flex: 1;
    min-width: 0;
    padding: 0 0 0 10px;
  }

  .number {
    justify-content: flex-end;
  }

  span {
    overflow: hidden;
    text-overflow: ellipsis;
  }

  /* In a narrow column, the type gives way to the name. */
  .type {
    flex-shrink: 1000;
    color: var(--ink-faint);
    font-weight: 400;
  }
</style>

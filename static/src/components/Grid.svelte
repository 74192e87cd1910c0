<script lang="ts">
  import ArrowUpRight from "@lucide/svelte/icons/arrow-up-right";
  import Maximize from "@lucide/svelte/icons/maximize-2";
  import { flushSync, onMount, untrack } from "svelte";
  import { SvelteMap } from "svelte/reactivity";
  import type { Json } from "../api/types";
  import CellPreview, { PREVIEW_PX } from "../file/CellPreview.svelte";
  import { isInRange, rangeOf, type Cell } from "../grid/range";
  import { fitWidths, textWidth } from "../lib/columns";
  import { markHidden } from "../lib/hidden";
  import { fieldOf, isDocument, printedPlainly, type Printed } from "../lib/values";
  import { rowWindow, scrollScale, scrollToRow } from "../lib/window";
  import ColumnHead, { type GridTools, type Heading } from "./ColumnHead.svelte";
  import Value from "./Value.svelte";

  interface Props {
    label: string;
    columns: string[];
    /** For columns whose types are known. */
    headings?: ReadonlyMap<string, Heading>;
    count: number;
    /** Returns the row at a position, or undefined while it is being fetched. */
    row: (index: number) => Json | undefined;
    /** Called with the range of visible rows, so that they can be fetched. */
    onview?: (first: number, end: number) => void;
    /** Called when a row is opened by Enter or a click. */
    onopen?: (index: number) => void;
    /** With them, a click selects a cell, and a row is opened by its button or Shift Enter. */
    tools?: GridTools;
    /** The selected cell. */
    cursor?: Cell;
    /** The other corner of the selected range; null if only one cell is selected. Ranges need `tools`. */
    anchor?: Cell | null;
    /** The selected rows. Without it, there are no checkboxes. */
    chosen?: { has(index: number): boolean } | undefined;
    onchoose?: (index: number) => void;
    onkeydown?: (event: KeyboardEvent, index: number) => void;
    /** The row that is open next to the grid. */
    active?: number;
  }

  let {
    label, columns, headings, count, row, onview, onopen, tools, cursor = $bindable({ row: 0, column: 0 }), anchor = $bindable(null), chosen, onchoose, onkeydown, active = -1,
  }: Props = $props();

  const ROW_PX = 30;
  const HEAD_PX = 32;
  const COLUMN_MIN_PX = 56;
  /** Minimum width of columns when not all of them fit. */
  const COLUMN_LEAST_PX = 300;
  const COLUMN_MAX_PX = 900;
  /** Horizontal padding of a cell. */
  const PADDING_PX = 22;
  /** Width of the empty column at the end. */
  const MARGIN_PX = 24;
  /** Width of a checkbox or button before a row. */
  const CONTROL_PX = 28;
  /** The arrow and the menu in the head of a column. */
  const TOOLS_PX = 32;
  /** The sign of the primary key in a head. */
  const KEY_PX = 17;
  /** The arrow in a cell that refers to another row. */
  const LINK_PX = 18;
  /** Pinned columns scroll with the others if they would leave less than this. */
  const UNPINNED_MIN_PX = 100;
  /** Number of rows that determine the width of a column, and whether it contains numbers. */
  const SAMPLE_ROWS = 100;
  /** How much of the free space a column takes, for longer values further down. */
  const SPARE_MAX_PX = 48;

  /** The widths that the user has chosen. */
  const widths = new SvelteMap<string, number>();
  let scroll_px = $state(0);
  let view_px = $state(400);
  let width_px = $state(800);
  let fonts = $state.raw({ text: "13px sans-serif", code: "12px monospace" });
  let viewport: HTMLElement;
  const body_px = $derived(Math.max(view_px - HEAD_PX, ROW_PX));
  const view = $derived(rowWindow(count, ROW_PX, scroll_px, body_px));
  const indexes = $derived(Array.from({ length: Math.max(view.end - view.first, 0) }, (_, at) => view.first + at));
  /** The first row of the sample, which follows the view in steps. */
  const sampled = $derived(view.first - (view.first % SAMPLE_ROWS));
  const samples = $derived(new Map(columns.map((name) => [name, sampleOf(name)])));
  /** The widths that columns have needed so far in the current fonts. */
  const needs = $derived({ fonts, widths: new Map<string, number>() });
  const range = $derived(anchor && rangeOf(cursor, anchor));
  const lead_px = $derived(tools ? CONTROL_PX * (chosen ? 2 : 1) : 0);
  const natural = $derived.by(() => {
    const available_px = width_px - lead_px - MARGIN_PX - columns.length;
    const fitted = fitWidths(columns.map(steadyWidthOf), available_px, Math.min(COLUMN_LEAST_PX, width_px / 2));
    const spare_px = Math.min(Math.max(fitted.reduce((rest, width) => rest - width, available_px) / columns.length, 0), SPARE_MAX_PX);
    return new Map(columns.map((name, at) => [name, Math.ceil((fitted[at] ?? 0) + spare_px)]));
  });
  const sizeOf = (name: string): number => widths.get(name) ?? natural.get(name) ?? COLUMN_MIN_PX;
  const template = $derived(`${tools ? `${lead_px}px ` : ""}${columns.map((name) => `${sizeOf(name)}px`).join(" ")} minmax(${MARGIN_PX}px, 1fr)`);
  /** The left edges of the columns that do not scroll, and the right edge of the last one. */
  const pins = $derived.by(() => {
    const lefts: string[] = [];
    let end_px = lead_px;
    for (const name of columns) {
      if (!tools?.pinned.includes(name) || end_px + sizeOf(name) > width_px - UNPINNED_MIN_PX) break;
      lefts.push(`${end_px}px`);
      end_px += sizeOf(name);
    }
    return { lefts, end_px };
  });

  $effect(() => {
    const { first, end } = view;
    untrack(() => onview?.(first, end));
  });
  $effect(() => {
    const inside = clamp(cursor.row, cursor.column);
    if (inside.row !== cursor.row || inside.column !== cursor.column) cursor = inside;
    if (anchor && (anchor.row >= count || anchor.column >= columns.length)) anchor = null;
  });

  // Measure texts again when the fonts have loaded.
  onMount(async () => {
    await document.fonts.ready;
    if (!viewport) return;
    const style = getComputedStyle(viewport);
    fonts = { text: `${style.fontSize} ${style.fontFamily}`, code: `12.5px ${style.getPropertyValue("--font-code")}` };
  });

  function sampleOf(name: string): Json[] {
    const rows = Array.from({ length: Math.min(count - sampled, SAMPLE_ROWS) }, (_, index) => cellOf(row(sampled + index), name));
    return rows.filter((value) => value !== undefined && value !== null);
  }

  /** A head should stay under the pointer when it is clicked, so columns only grow: for numbers, and for much longer texts. */
  function steadyWidthOf(name: string): number {
    const before_px = needs.widths.get(name) ?? 0;
    const need_px = widthOf(name);
    const width = need_px > before_px * (tools && !isNumeric(name) ? 2 : 1) ? need_px : before_px;
    needs.widths.set(name, width);
    return width;
  }

  /** Returns the width that the name and the sample of a column need. */
  function widthOf(name: string): number {
    const heading = tools && headings?.get(name);
    const head_px = textWidth(heading?.type ? `${name} ${heading.type}` : name, fonts.text) + (tools ? TOOLS_PX : 0) + (heading?.isKey ? KEY_PX : 0);
    const cells = (samples.get(name) ?? []).map((value) => {
      const { text, type } = printedOf(value, name);
      const marked = markHidden(text.slice(0, 140)).map((piece) => piece.text).join("");
      // Digits and signs of numbers all have one width, a little more than that of an ordinary zero.
      return textWidth(type === "number" ? "0".repeat(text.length + 1) : marked, type === "array" || type === "object" ? fonts.code : fonts.text);
    });
    const link_px = tools?.linked.includes(name) ? LINK_PX : 0;
    const preview_px = heading?.files ? PREVIEW_PX : 0;
    return Math.min(Math.max(head_px, Math.max(0, ...cells) + link_px + preview_px) + PADDING_PX, COLUMN_MAX_PX);
  }

  function isNumber(value: Json | undefined, name: string): boolean {
    return headings?.get(name)?.isNumeric ?? typeof value === "number";
  }

  function isNumeric(name: string): boolean {
    const sample = samples.get(name) ?? [];
    return sample.length > 0 && sample.every((value) => isNumber(value, name));
  }

  function cellOf(value: Json | undefined, name: string): Json | undefined {
    if (!isDocument(value)) return name === "value" ? value : undefined;
    // A declared column that a document lacks is null, as in SQL.
    const isDeclared = tools !== undefined && Boolean(headings?.get(name)?.type);
    const cell = fieldOf(value, name);
    return cell === undefined && isDeclared ? null : cell;
  }

  function printedOf(cell: Json, name: string): Printed {
    const printed = headings?.get(name)?.print?.(cell) ?? printedPlainly(cell);
    return cell !== null && isNumber(cell, name) ? { ...printed, type: "number" } : printed;
  }

  function clamp(row: number, column: number): typeof cursor {
    return { row: Math.max(Math.min(row, count - 1), 0), column: Math.max(Math.min(column, columns.length - 1), 0) };
  }

  function move(row: number, column: number): void {
    cursor = clamp(row, column);
    revealCursor();
  }

  /** Before the cursor moves: Shift begins or keeps a range, and any other move ends it. */
  function setAnchor({ shiftKey }: KeyboardEvent | PointerEvent): void {
    anchor = tools && shiftKey ? (anchor ?? cursor) : null;
  }

  /** Whether the mouse was pressed on a cell, and not yet released. */
  let isDragging = false;

  function pressCell(event: PointerEvent, row: number, column: number): void {
    // The menu of a range is for all of it.
    if (event.button !== 0 && range && isInRange(range, row, column)) return;
    setAnchor(event);
    cursor = { row, column };
    isDragging = tools !== undefined && event.button === 0 && event.pointerType === "mouse";
  }

  function enterCell({ buttons }: PointerEvent, row: number, column: number): void {
    if (!isDragging || buttons !== 1) return;
    anchor ??= cursor;
    cursor = { row, column };
  }

  function pressRow(event: PointerEvent, row: number): void {
    // Cells of values handle their own presses.
    if ((event.target as Element).closest("[role=gridcell][id]")) return;
    anchor = null;
    cursor = { row, column: cursor.column };
  }

  /** Scrolls to the selected cell, and returns its position in the window. */
  export function revealCursor(): DOMRect | undefined {
    const to = scrollToRow(cursor.row, count, ROW_PX, viewport.scrollTop, body_px);
    if (to !== null) viewport.scrollTop = to;
    flushSync(() => (scroll_px = viewport.scrollTop));
    const cell = document.getElementById(cellId(cursor.row, cursor.column));
    if (cursor.column >= pins.lefts.length) cell?.scrollIntoView({ block: "nearest", inline: "nearest" });
    return cell?.getBoundingClientRect();
  }

  /** Returns the position of the selected cell in the window, if it is drawn. */
  export function cursorBox(): DOMRect | undefined {
    return document.getElementById(cellId(cursor.row, cursor.column))?.getBoundingClientRect();
  }

  /** Keeps the same rows in view after they have moved by some positions. At the top, new first rows come into view instead. */
  export function follow(shift: number): void {
    const before_px = viewport.scrollTop;
    flushSync();
    if (before_px > 0 && shift !== 0) viewport.scrollTop = before_px + (shift * ROW_PX) / scrollScale(count, ROW_PX, body_px);
    flushSync(() => (scroll_px = viewport.scrollTop));
  }

  /** Selects a cell, and takes the focus. */
  export function select(row: number, column: number): void {
    anchor = null;
    move(row, column);
    viewport.focus({ preventScroll: true });
  }

  /** Returns to the first row. */
  export function rewind(): void {
    anchor = null;
    cursor = { row: 0, column: cursor.column };
    viewport.scrollTop = 0;
  }

  function oncontextmenu(event: MouseEvent): void {
    const box = tools && revealCursor();
    if (!box) return;
    event.preventDefault();
    tools?.oncellmenu(box);
  }

  const uid = $props.id();
  const cellId = (row: number, column: number): string => `${uid}-${row}-${column}`;

  function pressed(event: KeyboardEvent): void {
    const page = Math.max(Math.floor(body_px / ROW_PX) - 1, 1);
    const jump = event.ctrlKey || event.metaKey;
    const moves: Record<string, () => void> = {
      ArrowDown: () => move(cursor.row + 1, cursor.column),
      ArrowUp: () => move(cursor.row - 1, cursor.column),
      ArrowRight: () => move(cursor.row, cursor.column + 1),
      ArrowLeft: () => move(cursor.row, cursor.column - 1),
      PageDown: () => move(cursor.row + page, cursor.column),
      PageUp: () => move(cursor.row - page, cursor.column),
      Home: () => (jump ? move(0, 0) : move(cursor.row, 0)),
      End: () => (jump ? move(count - 1, cursor.column) : move(cursor.row, columns.length - 1)),
    };
    const commands: Record<string, () => void> = {
      Enter: () => (tools && !event.shiftKey ? tools.onedit() : onopen?.(cursor.row)),
      " ": () => onchoose?.(cursor.row),
      ...(anchor && { Escape: () => (anchor = null) }),
      ...(tools && jump && { a: selectAll }),
    };

    const act = moves[event.key] ?? commands[event.key];
    if (!act || event.target !== event.currentTarget) return onkeydown?.(event, cursor.row);
    event.preventDefault();
    if (event.key in moves) setAnchor(event);
    act();
  }

  function selectAll(): void {
    anchor = clamp(count, columns.length);
    move(0, 0);
  }

  function resize(event: PointerEvent, name: string): void {
    event.preventDefault();
    event.stopPropagation();
    const handle = event.currentTarget as HTMLElement;
    const start = event.clientX - sizeOf(name);
    handle.setPointerCapture(event.pointerId);
    handle.onpointermove = (moved) => widths.set(name, Math.max(moved.clientX - start, COLUMN_MIN_PX));
    handle.onpointerup = () => (handle.onpointermove = null);
  }
</script>

<svelte:window onpointerup={() => (isDragging = false)} />

<!-- svelte-ignore a11y_no_noninteractive_tabindex -->
<div
  class="grid"
  class:selecting={tools}
  style:scroll-padding-left="{pins.end_px}px"
  role="grid"
  tabindex="0"
  aria-label={label}
  aria-rowcount={count + 1}
  aria-colcount={columns.length + (tools ? 1 : 0)}
  aria-activedescendant={count > 0 && columns.length > 0 && cursor.row >= view.first && cursor.row < view.end ? cellId(cursor.row, cursor.column) : undefined}
  bind:this={viewport}
  bind:clientHeight={view_px}
  bind:clientWidth={width_px}
  onscroll={() => (scroll_px = viewport.scrollTop)}
  onkeydown={pressed}
  {oncontextmenu}
>
  <div class="head line" role="row" aria-rowindex={1} style:grid-template-columns={template}>
    {#if tools}<span class="cell pinned" role="columnheader"><span class="unseen">Row</span></span>{/if}
    {#each columns as name, column (name)}
      {@const sorted = tools?.sorted[0]}
      <div
        class="cell"
        class:number={isNumeric(name)}
        class:pinned={pins.lefts[column]}
        style:left={pins.lefts[column]}
        role="columnheader"
        aria-label={tools && name}
        aria-sort={sorted?.column === name ? (sorted.descending ? "descending" : "ascending") : undefined}
      >
        {#if tools}<ColumnHead {name} heading={headings?.get(name)} isNumeric={isNumeric(name)} {tools} />
        {:else}<span class="name" title={headings?.get(name)?.type}>{headings?.get(name)?.label ?? name}</span>{/if}
        <span class="handle" aria-hidden="true" onpointerdown={(event) => resize(event, name)}></span>
      </div>
    {/each}
  </div>
  <div class="content" role="rowgroup" style:height="{view.height_px}px">
    <div class="rows" role="presentation" style:transform="translateY({view.top_px}px)">
      {#each indexes as index (index)}
        {@const value = row(index)}
        <!-- svelte-ignore a11y_click_events_have_key_events -->
        <div
          class="line"
          class:open={active === index}
          role="row"
          tabindex="-1"
          aria-rowindex={index + 2}
          aria-selected={chosen ? chosen.has(index) : undefined}
          style:grid-template-columns={template}
          onfocusin={() => viewport.focus({ preventScroll: true })}
          onpointerdown={(event) => pressRow(event, index)}
          onclick={() => tools ?? onopen?.(index)}
        >
          {#if tools}
            <span class="cell lead pinned" role="gridcell">
              {#if chosen}<input type="checkbox" tabindex="-1" aria-label="Select row {index + 1}" checked={chosen.has(index)} onchange={() => onchoose?.(index)} />{/if}
              <button type="button" tabindex="-1" aria-label="Open row {index + 1}" title="Open the document (Shift Enter)" onclick={() => onopen?.(index)}><Maximize size={13} /></button>
            </span>
          {/if}
          {#each columns as name, column (name)}
            {@const cell = cellOf(value, name)}
            {@const link = tools?.linkOf(index, name)}
            {@const limits = tools && headings?.get(name)?.files}
            <span
              class="cell"
              class:number={cell === null ? isNumeric(name) : isNumber(cell, name)}
              class:linked={link}
              class:cursor={cursor.row === index && cursor.column === column}
              class:pinned={pins.lefts[column]}
              style:left={pins.lefts[column]}
              role="gridcell"
              tabindex="-1"
              aria-selected={range ? isInRange(range, index, column) : undefined}
              onpointerdown={(event) => pressCell(event, index, column)}
              onpointerenter={(event) => enterCell(event, index, column)}
              ondblclick={() => tools?.onedit()}
              id={cellId(index, column)}>{#if value === undefined}<span class="waiting"></span>{:else}{#if limits}<CellPreview value={cell} {limits} />{/if}<Value value={cell === undefined ? cell : printedOf(cell, name)} />{/if}{#if link}<a
                  href={link.href} tabindex="-1" title="{link.label} (>)" aria-label={link.label} onclick={tools?.onleave}><ArrowUpRight size={13} /></a>{/if}</span
            >
          {/each}
        </div>
      {/each}
    </div>
  </div>
</div>

<style>
  .grid {
    position: relative;
    height: 100%;
    overflow: auto;
    overflow-anchor: none;
    background: var(--surface);
  }

  .grid:focus-visible {
    outline-offset: -2px;
  }

  .line {
    display: grid;
    width: max-content;
    min-width: 100%;
    height: 30px;
    border-bottom: 1px solid var(--line);
  }

  .rows .line {
    background: var(--surface);
    cursor: default;
  }

  .rows .line:hover {
    background: var(--surface-hover);
  }

  .rows .line.open,
  .rows .line[aria-selected="true"] {
    background: var(--surface-selected);
  }

  .head {
    position: sticky;
    top: 0;
    z-index: 2;
    height: 32px;
    background: var(--surface-sunken);
    color: var(--ink-soft);
    font-size: var(--text-small);
    font-weight: 550;
  }

  .content {
    position: relative;
    min-width: 100%;
    width: max-content;
  }

  .cell {
    position: relative;
    padding: 0 10px;
    overflow: hidden;
    line-height: 29px;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .head .cell {
    display: flex;
    align-items: center;
    border-right: 1px solid var(--line);
  }

  .cell.number {
    justify-content: flex-end;
    text-align: right;
  }

  .name {
    overflow: hidden;
    text-overflow: ellipsis;
  }

  .pinned {
    position: sticky;
    left: 0;
    z-index: 1;
    border-right: 1px solid var(--line);
    background: inherit;
  }

  .lead {
    display: grid;
    grid-auto-columns: 1fr;
    grid-auto-flow: column;
    place-items: center;
    padding: 0;
  }

  .lead button {
    display: flex;
    padding: 7px;
    border: 0;
    background: none;
    color: var(--ink-faint);
    cursor: pointer;
  }

  .lead button:hover {
    color: var(--accent-ink);
  }

  .linked {
    padding-right: 28px;
  }

  .linked a {
    position: absolute;
    inset: 0 0 0 auto;
    display: grid;
    place-items: center;
    width: 26px;
  }

  .linked a:hover {
    background: var(--surface-selected);
  }

  .selecting {
    user-select: none;
  }

  .handle {
    position: absolute;
    top: 0;
    right: -3px;
    width: 7px;
    height: 100%;
    cursor: col-resize;
    touch-action: none;
  }

  .cell[aria-selected="true"] {
    background: var(--surface-selected);
  }

  .selecting .cursor {
    box-shadow: inset 0 0 0 1px var(--accent);
  }

  .selecting:focus .cursor,
  .grid:focus-visible .cursor {
    box-shadow: inset 0 0 0 2px var(--accent);
  }

  .waiting {
    display: inline-block;
    width: 60%;
    height: 8px;
    border-radius: 4px;
    background: var(--surface-sunken);
  }
</style>

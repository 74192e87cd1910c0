<script lang="ts">
  import ArrowUpRight from "@lucide/svelte/icons/arrow-up-right";
  import ClipboardPaste from "@lucide/svelte/icons/clipboard-paste";
  import Waypoints from "@lucide/svelte/icons/waypoints";
  import { tick, untrack, type Snippet } from "svelte";
  import type { Document } from "../api/types";
  import { columnOf } from "../column/column";
  import Grid from "../components/Grid.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { formatCount, plural } from "../lib/format";
  import { characterOf, isCommand, letterOf } from "../lib/keys";
  import { router } from "../lib/router.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { fieldOf, identityOf } from "../lib/values";
  import { isFixed } from "../table/declarations";
  import { editing } from "../table/editing.svelte";
  import { copiedText, printedField } from "../text";
  import ActionMenu from "./ActionMenu.svelte";
  import { cellActions, columnActions, copyAction, copyCells, type Action } from "./actions";
  import { isFiltering, nextSort } from "./address";
  import CellEditor from "./CellEditor.svelte";
  import { headingsOf } from "./headings";
  import { arrange, move } from "./layout";
  import LiveStatus from "./LiveStatus.svelte";
  import Paste from "./Paste.svelte";
  import { COPIED_ROWS_MAX, rangeOf, sizeOfRange, type Cell } from "./range";
  import { incoming, linkFrom, linkTo, outgoing, referenceOf, type Link } from "./references";
  import type { Movement, TableRows } from "./rows.svelte";
  import type { GridSettings } from "./settings.svelte";

  /** The grid of a table, with the actions on its cells and columns. */
  interface Props {
    rows: TableRows;
    settings: GridSettings;
    /** The selected rows; undefined if the user cannot write. */
    chosen: { has(index: number): boolean } | undefined;
    /** Whether the document of the selected cell is open next to the grid. */
    isOpen: boolean;
    onchoose: (index: number) => void;
    onopen: (index: number) => void;
    onfilter: (column: string) => void;
    /** Shown instead of a grid without rows. */
    children: Snippet;
  }

  let { rows, settings, chosen, isOpen, onchoose, onopen, onfilter, children }: Props = $props();

  /** Documents that are used as dictionaries can have any number of fields. */
  const COLUMNS_MAX = 200;

  let grid = $state<Grid>();
  let paste = $state<Paste>();
  let cursor = $state.raw({ row: 0, column: 0 });
  let anchor = $state.raw<Cell | null>(null);
  /** Until the user has been in the grid, the first cell is selected, whichever row comes first. */
  let hasChosenCell = $state(false);
  let menu = $state.raw<{ label: string; at: { x: number; y: number }; actions: Action[] } | null>(null);
  let edited = $state.raw<{ document: Document; column: string; box: DOMRect; moves: boolean; typed: string | null } | null>(null);

  const columns = $derived(arrange(rows.columns, settings.layout).filter((name) => !settings.layout.hidden.includes(name)).slice(0, COLUMNS_MAX));
  const table = $derived(rows.table);
  const headings = $derived(headingsOf(table));
  const sorted = $derived(settings.sort.length > 0 ? settings.sort : [{ column: rows.primaryKey, descending: false }]);
  const column = $derived(columns[cursor.column]);
  const current = $derived(rows.count > 0 ? rows.row(cursor.row) : undefined);
  const value = $derived(current && column !== undefined ? fieldOf(current, column) : undefined);
  const range = $derived(rangeOf(cursor, anchor));
  const isRange = $derived(sizeOfRange(range) > 1);
  const summary = $derived.by(() => {
    if (isRange) return `${plural(range.bottom - range.top, "row")} × ${plural(range.right - range.left, "column")}`;
    return `${column}: ${value === undefined ? "(missing)" : printedField(table, column ?? "", value).text}`;
  });
  const isEditable = $derived(chosen !== undefined && !isFixed(table, column ?? ""));
  const referenced = $derived(outgoing(rows.place, catalog.tables));
  const referring = $derived(incoming(rows.place, catalog.tables));
  const actions = $derived.by(() => {
    if (isRange) return [copyAction(copy)];
    if (!current || column === undefined) return [];
    return [...cellActions(settings, column, value, isEditable ? () => edit() : null, copy), ...jumps(current, column)];
  });
  const status = $derived.by(() => {
    if (editing.progress) return editing.progress;
    if (rows.loading) return rows.count > 0 ? "Loading…" : "";
    if (rows.failure) return "";
    const hidden = rows.columns.length - columns.length;
    const count = isFiltering(settings.filter) ? plural(rows.count, "found", "found") : plural(rows.count, "document");
    return hidden > 0 ? `${count}, ${plural(hidden, "column")} hidden` : count;
  });

  $effect(() => {
    void [settings.filter, settings.sort];
    untrack(() => grid?.rewind());
  });

  // After a jump, the browser's back button returns to the cell.
  let returning = $derived.by(() => {
    void [settings.filter, settings.sort];
    return (router.note as { cursor?: typeof cursor } | null)?.cursor;
  });
  $effect(() => {
    if (!returning || rows.loading || !grid) return;
    const { row, column } = returning;
    // The rows of the new address may only begin to load after this effect.
    const frame = requestAnimationFrame(() => {
      returning = undefined;
      grid?.select(row, column);
    });
    return () => cancelAnimationFrame(frame);
  });

  $effect(() => {
    rows.cursor = hasChosenCell ? cursor.row : -1;
    rows.onmove = follow;
  });

  function follow(movement: Movement): void {
    if (anchor) anchor = { ...anchor, row: Math.max(anchor.row + movement.cursor - cursor.row, 0) };
    if (hasChosenCell) cursor = { ...cursor, row: movement.cursor };
    grid?.follow(movement.shift);
    const isAtCursor = edited && current && identityOf(current, rows.primaryKey) === identityOf(edited.document, rows.primaryKey);
    const box = isAtCursor ? grid?.cursorBox() : undefined;
    if (edited && box && box.y !== edited.box.y) edited = { ...edited, box };
  }

  function linkOf(document: Document | undefined, name: string): Link | undefined {
    return document && referenced.filter(({ key }) => key.columns.includes(name)).map((reference) => linkFrom(reference, document)).find((link) => link !== undefined);
  }

  function noteCursor(): void {
    router.note = { cursor };
  }

  function jumpAction({ label, href }: Link): Action {
    const run = (): void => {
      noteCursor();
      location.hash = href;
    };
    return { label, icon: ArrowUpRight, run };
  }

  function jumps(document: Document, name: string): Action[] {
    const link = linkOf(document, name);
    const back = referring.map((reference) => linkTo(reference, document)).filter((each) => each !== undefined);
    const choose = (): void => {
      const box = grid?.revealCursor();
      if (box) menu = { label: "Referring rows", at: { x: box.x, y: box.bottom }, actions: back.map(jumpAction) };
    };
    return [...(link ? [{ ...jumpAction(link), key: ">" }] : []), ...(back.length > 0 ? [{ label: "Referring rows", icon: Waypoints, key: "<", run: choose }] : [])];
  }

  function edit(typed: string | null = null): void {
    anchor = null;
    const box = grid?.revealCursor();
    if (!isEditable || column === undefined) onopen(cursor.row);
    else if (current && box) edited = { document: current, column, box, typed, moves: isFiltering(settings.filter) || sorted.some((key) => key.column === column) };
  }

  function closeEditor(shift: number): void {
    edited = null;
    if (shift !== 0) void tick().then(() => grid?.select(cursor.row, cursor.column + shift));
  }

  async function copy(): Promise<void> {
    const { top, bottom, left, right } = range;
    const copied = columns.slice(left, right).map((name) => ({ name, declared: columnOf(table, name) }));
    try {
      if (bottom - top > COPIED_ROWS_MAX) throw new Error(`Copy up to ${formatCount(COPIED_ROWS_MAX)} rows, or export the table.`);
      const documents = !isRange && current ? [current] : await rows.range(top, bottom - top);
      if (documents.length < bottom - top) throw new Error("The table has changed while its rows were read. Copy them again.");

      await copyCells(documents.map((document) => copied.map(({ name, declared }) => copiedText(declared, fieldOf(document, name)))));
    } catch (error) {
      toasts.fail(error);
    }
  }

  const sortBy = (name: string, adds: boolean): void => settings.setSort(nextSort(adds ? settings.sort : sorted, name, adds));

  function openColumnMenu(name: string, { x, bottom }: DOMRect): void {
    menu = { label: `Column ${name}`, at: { x, y: bottom }, actions: columnActions(settings, name, rows.columns, columns, () => onfilter(name)) };
  }

  function openCellMenu({ x, bottom }: DOMRect): void {
    const pasting = paste ? [{ label: "Paste", icon: ClipboardPaste, run: paste.fromClipboard }] : [];
    if (actions.length > 0) menu = { label: "Cell", at: { x, y: bottom }, actions: [...actions, ...pasting] };
  }

  function pressed(event: KeyboardEvent): void {
    if (column === undefined) return;
    const character = characterOf(event);
    const letter = letterOf(event);
    const key = isCommand(event) ? `Ctrl ${letter}` : /^[a-z]$/.test(letter) ? `Alt ${letter}` : event.key;
    const action = actions.find((each) => each.key === key);

    // Where a letter begins an edit, its command needs Alt. The signs for jumps and for help hardly begin a value.
    const isSign = character === "?" || (character !== null && action?.key === character);
    const isOnCell = event.target === event.currentTarget;
    if (character !== null && isEditable && isOnCell && !isSign) {
      // The page has commands of single letters, too.
      event.stopPropagation();
      edit(character);
    } else if (action) action.run();
    else if (key === "Alt m") openMenuAtCursor(column);
    else if (key === "Alt o") sortBy(column, event.shiftKey);
    else return;
    event.preventDefault();
  }

  function openMenuAtCursor(name: string): void {
    const box = grid?.revealCursor();
    if (box) openColumnMenu(name, box);
  }
</script>

<div class="sheet" aria-busy={rows.loading} onfocusin={() => (hasChosenCell = true)}>
  {#if rows.count === 0}
    {@render children()}
  {:else}
    <Grid
      bind:this={grid}
      bind:cursor
      bind:anchor
      label="Documents of {rows.place.table}"
      {columns}
      {headings}
      count={rows.count}
      row={(index) => rows.row(index)}
      onview={(first, end) => rows.look(first, end)}
      tools={{
        sorted,
        pinned: settings.layout.pinned,
        onsort: sortBy,
        onmove: (name, target) => settings.setLayout(move(settings.layout, rows.columns, name, target)),
        oncolumnmenu: openColumnMenu,
        oncellmenu: openCellMenu,
        onedit: () => edit(),
        linked: referenced.flatMap(({ key }) => key.columns),
        linkOf: (index, name) => linkOf(rows.row(index), name),
        onleave: noteCursor,
      }}
      onkeydown={pressed}
      {onopen}
      {chosen}
      {onchoose}
      active={isOpen ? cursor.row : -1}
    />
  {/if}
</div>
<div class="foot">
  <div class="row state">
    <LiveStatus {rows} />
    <p class="figures label" role="status">{status}</p>
  </div>
  {#if actions.length > 0}
    <p class="soft cell">{summary}</p>
    <div class="actions" role="group" aria-label="Selected cell">
      {#each actions as action (action.label)}
        <button class="button quiet" type="button" title="Key: {action.key}" onclick={action.run}><action.icon />{action.label}</button>
      {/each}
    </div>
  {/if}
</div>
{#if chosen}<Paste bind:this={paste} {rows} {columns} {range} />{/if}
{#if menu}<ActionMenu {...menu} onclose={() => (menu = null)} />{/if}
{#if edited}<CellEditor {rows} {...edited} reference={referenceOf(referenced, edited.column)} onclose={closeEditor} />{/if}

<style>
  .sheet {
    flex: 1;
    min-height: 0;
  }

  /* The rows of the previous filter or order stay until the new ones arrive. */
  .sheet[aria-busy="true"] :global([role="rowgroup"]) {
    opacity: 0.4;
    transition: opacity 100ms 200ms;
  }

  .foot {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 0 var(--space-4);
    min-height: 39px;
    padding: var(--space-1) var(--space-3);
    border-top: 1px solid var(--line);
  }

  .state {
    flex-wrap: wrap;
    row-gap: 0;
  }

  .cell {
    flex: 1 1 0;
    order: 1;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .actions {
    display: flex;
    flex-wrap: wrap;
  }

  @media (width < 760px) {
    .actions {
      justify-content: space-between;
      order: 2;
      width: 100%;
    }

    .button {
      padding: 0 var(--space-1);
    }
  }
</style>

<script lang="ts">
  import { run } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import type { Document, Json } from "../api/types";
  import { columnOf } from "../column/column";
  import Lookup from "../column/Lookup.svelte";
  import Failure from "../components/Failure.svelte";
  import Overlay from "../components/Overlay.svelte";
  import FileInput from "../file/FileInput.svelte";
  import { Attempt } from "../lib/attempt.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { equalJson, fieldOf } from "../lib/values";
  import { isFixed } from "../table/declarations";
  import { checkStillDeclared, columnGone, editing } from "../table/editing.svelte";
  import { reread } from "../table/storing";
  import { printedField } from "../text";
  import { beginningWith, inputOf, parseInput } from "./input";
  import type { Reference } from "./references";
  import type { TableRows } from "./rows.svelte";
  import ValueInput from "./ValueInput.svelte";

  interface Props {
    rows: TableRows;
    document: Document;
    column: string;
    /** The position of the cell. */
    box: DOMRect;
    /** Whether a new value can move the row, or take it out of the filter. */
    moves: boolean;
    /** The character with which the user has begun the edit. It replaces the value. */
    typed: string | null;
    /** The foreign key that contains the column. */
    reference: Reference | undefined;
    /** Receives the number of columns by which the selection moves. */
    onclose: (shift: number) => void;
  }

  let { rows, document, column, box, moves, typed, reference, onclose }: Props = $props();

  const PADDING_PX = 8;

  /** The stored value that the user has seen. */
  // svelte-ignore state_referenced_locally
  let seen = fieldOf(document, column);
  // svelte-ignore state_referenced_locally
  const { table } = rows;
  // svelte-ignore state_referenced_locally
  const declared = columnOf(table, column);
  // svelte-ignore state_referenced_locally
  const initial = inputOf(declared, seen, rows.kindOf(column));
  // svelte-ignore state_referenced_locally
  let input = $state.raw(typed === null || declared?.files ? initial : beginningWith(initial, typed));
  /** The values for the other columns of a foreign key, after a row was looked up. */
  let companions = $state.raw<Document>({});
  /** The value that another user has stored in the meantime. Only its own button overwrites it. */
  let conflict = $state.raw<{ theirs: Json | undefined } | null>(null);
  let isUploading = $state(false);
  const attempt = new Attempt();
  const changed = $derived(JSON.stringify(input) !== JSON.stringify(initial) || Object.keys(companions).length > 0);
  guardUnsaved(() => changed || isUploading);

  /** Changes one field of the current document, so that the edits of others to its other fields stay. */
  async function store(): Promise<void> {
    const { place } = rows;
    const value = parseInput(input);
    const [earlier] = (attempt.isInDoubt && (await editing.settle(place))) || [];
    if (earlier?.after) seen = fieldOf(earlier.after, column);

    const before = await reread(place, document);
    if (!before) throw new Error("Another user has deleted this document.");
    const stored = fieldOf(before, column);
    if (stored === undefined) await checkColumnExists();

    const after = { ...before, ...companions, [column]: value };
    if (equalJson(before, after)) return rows.replace(before);
    if (!equalJson(stored, seen)) {
      conflict = { theirs: stored };
      rows.replace(before);
      throw new Error(`Another user has ${stored === undefined ? "removed this field" : `changed this value to “${printedField(rows.table, column, stored).text}”`}.`);
    }
    const [made] = await editing.make({ label: `Changed ${column} in ${place.table}.`, place, edits: [{ before, after }] }, moves);
    if (made?.after) rows.replace(made.after);
  }

  /** A field without a declaration is a column as long as any document has it. */
  async function checkColumnExists(): Promise<void> {
    const { place } = rows;
    if (declared) return checkStillDeclared(place, table, [column]);
    const holders = reql`${tableQuery(place.database, place.table)}.filter(row => row.keys().contains(${column}))`;
    if (await run<boolean>(reql`${holders}.isEmpty()`)) throw columnGone(column);
  }

  /** `shift` is the number of columns by which the selection then moves. */
  async function save(shift = 0): Promise<void> {
    if (conflict || isUploading) return;
    const isDone = await attempt.run(async () => changed && store());
    if (isDone) onclose(shift);
  }

  function overwrite(): void {
    seen = conflict?.theirs;
    conflict = null;
    void save();
  }

  /** The notice of a conflict moves the buttons, possibly under the second click of a double click. */
  function ignoreRepeated(event: MouseEvent): void {
    if (event.detail < 2 || !(event.target as Element).closest("button")) return;
    event.preventDefault();
    event.stopPropagation();
  }

  /** Tab leaves the cell, as in a spreadsheet. F2 takes its place for reaching the other controls. */
  function onkeydown(event: KeyboardEvent & { currentTarget: HTMLElement }): void {
    const [main, next] = event.currentTarget.querySelectorAll<HTMLElement>("textarea, select, input, button");
    if (declared?.files || event.target !== main || event.isComposing) return;
    if (event.key === "F2") next?.focus();
    else if (event.key === "Tab" && !attempt.error) void save(event.shiftKey ? -1 : 1);
    else return;
    event.preventDefault();
  }

  function pick(values: Document): void {
    const others = Object.entries(values).filter(([name, value]) => name !== column && !equalJson(value, fieldOf(document, name)));
    const fixed = others.find(([name]) => isFixed(rows.table, name));
    if (!conflict) attempt.error = fixed ? `This row has another ${fixed[0]}, which cannot be changed in a stored document.` : null;
    if (fixed) return;

    input = inputOf(declared, fieldOf(values, column));
    companions = Object.fromEntries(others);
  }

  function placeCaret(form: HTMLElement): void {
    const area = form.querySelector("textarea");
    if (typed === null) area?.select();
    else area?.setSelectionRange(typed.length, typed.length);
  }

  function cancel(): void {
    if (!attempt.busy) onclose(0);
  }
</script>

<Overlay label="Edit {column}" at={{ x: box.x - PADDING_PX, y: box.y - PADDING_PX }} onclose={cancel} onleave={() => save()}>
  <!-- svelte-ignore a11y_no_noninteractive_element_interactions -->
  <form style:padding="{PADDING_PX}px" onsubmit={(event) => (event.preventDefault(), save())} {onkeydown} onclickcapture={ignoreRepeated} {@attach placeCaret}>
    {#if declared?.files}
      {@const value = input.column && input.entry === null ? null : parseInput(input)}
      <FileInput place={rows.place} column={declared} {value} autofocus onchange={(next) => (input = inputOf(declared, next))} onbusy={(is) => (isUploading = is)} />
    {:else}
      <ValueInput bind:input>{#if reference}<Lookup {reference} onpick={pick} />{/if}</ValueInput>
    {/if}
    {#each Object.entries(companions) as [name, value] (name)}<p class="soft">Also sets {name} to {printedField(rows.table, name, value).text}.</p>{/each}
    <Failure error={attempt.error} />
    <div class="row">
      <span class="soft spacer">{#if !conflict && !declared?.files}<kbd>Enter</kbd> saves, <kbd>F2</kbd> options{/if}</span>
      <button class="button" type="button" onclick={cancel}>{conflict ? "Keep theirs" : "Cancel"}</button>
      {#if conflict}<button class="button danger" type="button" onclick={overwrite}>Overwrite</button>
      {:else}<button class="button primary" type="submit" aria-disabled={attempt.busy || isUploading || undefined}>Save</button>{/if}
    </div>
  </form>
</Overlay>

<style>
  form {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--space-2);
    width: 400px;
    max-width: 100%;
  }
</style>

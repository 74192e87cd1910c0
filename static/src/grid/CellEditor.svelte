<script lang="ts">
  import { messageOf } from "../api/client";
  import type { Document } from "../api/types";
  import { columnOf } from "../column/column";
  import Lookup from "../column/Lookup.svelte";
  import Overlay from "../components/Overlay.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { equalJson, fieldOf } from "../lib/values";
  import { isFixed } from "../table/declarations";
  import { editing, reread } from "../table/editing.svelte";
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
    onclose: () => void;
  }

  let { rows, document, column, box, moves, typed, reference, onclose }: Props = $props();

  const PADDING_PX = 8;

  /** The stored value that the user has seen. */
  // svelte-ignore state_referenced_locally
  let seen = fieldOf(document, column);
  // svelte-ignore state_referenced_locally
  const declared = columnOf(rows.table, column);
  // svelte-ignore state_referenced_locally
  const initial = inputOf(declared, seen, rows.kindOf(column));
  // svelte-ignore state_referenced_locally
  let input = $state.raw(typed === null ? initial : beginningWith(initial, typed));
  /** The values for the other columns of a foreign key, after a row was looked up. */
  let companions = $state.raw<Document>({});
  let busy = $state(false);
  let failure = $state<string | null>(null);
  const changed = $derived(JSON.stringify(input) !== JSON.stringify(initial) || Object.keys(companions).length > 0);
  guardUnsaved(() => changed);

  /** Changes one field of the current document, so that the edits of others to its other fields stay. */
  async function store(): Promise<void> {
    const { place } = rows;
    const value = parseInput(input);
    const before = await reread(place, document);
    if (!before) throw new Error("Another user has deleted this document.");
    if (!equalJson(fieldOf(before, column), seen)) {
      seen = fieldOf(before, column);
      rows.replace(before);
      throw new Error(`Another user has ${seen === undefined ? "removed this field" : `changed this value to “${printedField(rows.table, column, seen).text}”`}. Save again to overwrite it.`);
    }
    const edit = { before, after: { ...before, ...companions, [column]: value } };
    const [made] = await editing.make({ label: `Changed ${column} in ${place.table}.`, place, edits: [edit] }, moves);
    if (made?.after) rows.replace(made.after);
  }

  async function save(): Promise<void> {
    if (busy) return;
    busy = true;
    try {
      if (changed) await store();
      onclose();
    } catch (error) {
      failure = messageOf(error);
    }
    busy = false;
  }

  function pick(values: Document): void {
    const others = Object.entries(values).filter(([name, value]) => name !== column && !equalJson(value, fieldOf(document, name)));
    const fixed = others.find(([name]) => isFixed(rows.table, name));
    failure = fixed ? `This row has another ${fixed[0]}, which cannot be changed in a stored document.` : null;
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
    if (!busy) onclose();
  }
</script>

<Overlay label="Edit {column}" at={{ x: box.x - PADDING_PX, y: box.y - PADDING_PX }} onclose={cancel} onleave={save}>
  <form style:padding="{PADDING_PX}px" onsubmit={(event) => (event.preventDefault(), save())} {@attach placeCaret}>
    <ValueInput bind:input>{#if reference}<Lookup {reference} onpick={pick} />{/if}</ValueInput>
    {#each Object.entries(companions) as [name, value] (name)}<p class="soft">Also sets {name} to {printedField(rows.table, name, value).text}.</p>{/each}
    {#if failure}<p class="notice" role="alert">{failure}</p>{/if}
    <div class="row">
      <span class="soft spacer"><kbd>Enter</kbd> saves</span>
      <button class="button" type="button" onclick={cancel}>Cancel</button>
      <button class="button primary" type="submit" aria-disabled={busy || undefined}>Save</button>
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

<script lang="ts">
  import { messageOf } from "../api/client";
  import type { Document } from "../api/types";
  import Overlay from "../components/Overlay.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { equalJson, fieldOf, printShort } from "../lib/values";
  import { shownValue } from "../table/declarations";
  import { editing, reread } from "../table/editing.svelte";
  import { draftOf, parseDraft } from "./draft";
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
    onclose: () => void;
  }

  let { rows, document, column, box, moves, onclose }: Props = $props();

  const PADDING_PX = 8;

  /** The stored value that the user has seen. */
  // svelte-ignore state_referenced_locally
  let seen = fieldOf(document, column);
  // svelte-ignore state_referenced_locally
  const initial = draftOf(seen && shownValue(rows.table, column, seen), rows.kindOf(column));
  let draft = $state.raw(initial);
  let busy = $state(false);
  let failure = $state<string | null>(null);
  const changed = $derived(draft.kind !== initial.kind || draft.text !== initial.text);
  guardUnsaved(() => changed);

  /** Changes one field of the current document, so that the edits of others to its other fields stay. */
  async function store(): Promise<void> {
    const { place } = rows;
    const value = parseDraft(draft);
    const before = await reread(place, document);
    if (!before) throw new Error("Another user has deleted this document.");
    if (!equalJson(fieldOf(before, column), seen)) {
      seen = fieldOf(before, column);
      rows.replace(before);
      throw new Error(`Another user has ${seen === undefined ? "removed this field" : `changed this value to “${printShort(seen)}”`}. Save again to overwrite it.`);
    }
    const edit = { before, after: { ...before, [column]: value } };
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

  function cancel(): void {
    if (!busy) onclose();
  }
</script>

<Overlay label="Edit {column}" at={{ x: box.x - PADDING_PX, y: box.y - PADDING_PX }} onclose={cancel} onleave={save}>
  <form style:padding="{PADDING_PX}px" onsubmit={(event) => (event.preventDefault(), save())} {@attach (form) => form.querySelector("textarea")?.select()}>
    <ValueInput bind:draft />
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
    gap: var(--space-2);
    width: 400px;
    max-width: 100%;
  }
</style>

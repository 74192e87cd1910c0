<script lang="ts">
  import { messageOf } from "../api/client";
  import type { Document, Json } from "../api/types";
  import { isRequired, type Column } from "../column/column";
  import ColumnInput from "../column/ColumnInput.svelte";
  import { editedAs, entryOf, type Entry } from "../column/entry";
  import Lookup from "../column/Lookup.svelte";
  import FileInput from "../file/FileInput.svelte";
  import type { Reference } from "../grid/references";
  import type { TableName } from "../table/edits";
  import { parseEntry } from "../text";

  /** The row of a form for a declared column. Its type is fixed, and it cannot be removed. */
  interface Props {
    place: TableName;
    column: Column;
    value: Json | undefined;
    /** What a cleared input stands for: undefined leaves the field out of a new document. */
    blank: null | undefined;
    isKey: boolean;
    /** The foreign key that contains the column. */
    reference: Reference | undefined;
    fixed: boolean;
    autofocus: boolean;
    onchange: (value: Json | undefined) => void;
    /** Called instead of `onchange` while the input is not valid. */
    oninvalid: () => void;
    /** Receives the values for all columns of the foreign key. */
    onpick: (values: Document) => void;
  }

  let { place, column: declared, value, blank, isKey, reference, fixed, autofocus, onchange, oninvalid, onpick }: Props = $props();

  const uid = $props.id();
  // svelte-ignore state_referenced_locally
  const original = value;
  // svelte-ignore state_referenced_locally
  const column = editedAs(declared, original);
  const originalEntry = entryOf(column, original);
  // What is typed is kept as it is, because a value can be written in several ways.
  let entry = $state(originalEntry);
  let problem = $state<string | null>(null);
  let isUploading = false;

  function changeFiles(next: Json): void {
    onchange(next ?? (column.isArray ? null : blank));
    // More files of a list may follow.
    if (isUploading) oninvalid();
  }

  /** The form cannot be saved during an upload. */
  function setUploading(is: boolean): void {
    isUploading = is;
    if (is) oninvalid();
    else onchange(value);
  }

  function typed(next: Entry): void {
    entry = next;
    try {
      // A stored value of an unknown shape survives as long as its text does.
      const read = next === originalEntry ? original : typeof next === "string" ? parseEntry(column, next) : next;
      problem = null;
      onchange(read);
    } catch (error) {
      problem = messageOf(error);
      oninvalid();
    }
  }
</script>

<div class="declared" role="group" aria-label={column.name}>
  <div class="about">
    <label for={uid} title={column.name}>{column.name}</label>
    <small class="faint">
      {[column.label, isKey && "key", column.generated !== null && "generated"].filter(Boolean).join(" · ")}
      {#if isRequired(column) && !fixed}<span class="required">required</span>{/if}
    </small>
  </div>
  <div class="value">
    {#if column.files}
      <FileInput id={uid} {place} {column} {value} {autofocus} readonly={fixed} onchange={changeFiles} onbusy={setUploading} />
    {:else}
      <ColumnInput id={uid} label={column.name} {column} {entry} {blank} {autofocus} readonly={fixed} invalid={problem !== null} onchange={typed}>
        {#if reference}<Lookup {reference} {onpick} />{/if}
      </ColumnInput>
    {/if}
    {#if problem}<small class="wrong">{problem}</small>{/if}
  </div>
</div>

<style>
  .declared {
    display: grid;
    grid-template-columns: 150px minmax(0, 1fr);
    gap: var(--space-2);
    align-items: start;
    padding: 2px 0 14px;
  }

  .about {
    display: flex;
    flex-direction: column;
    min-width: 0;
    line-height: 15px;
  }

  label {
    overflow: hidden;
    font-weight: 500;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  small {
    font-size: var(--text-small);
    overflow-wrap: anywhere;
  }

  .required {
    color: var(--warn);
  }

  .wrong {
    color: var(--bad);
  }

  @media (width < 560px) {
    .declared {
      grid-template-columns: minmax(0, 1fr);
      gap: var(--space-1);
      padding-bottom: var(--space-4);
    }

    .about {
      flex-flow: row wrap;
      align-items: baseline;
      gap: 0 var(--space-2);
    }
  }
</style>

<script lang="ts">
  import Trash from "@lucide/svelte/icons/trash-2";
  import { isFileType } from "../column/column";
  import { needsValue, type Column, type Design } from "./model";
  import { DEFAULT_LABELS, defaultKindsOf, sizeExample, TYPE_GROUPS } from "./types";

  interface Props {
    design: Design;
    column: Column;
    /** From 1. */
    position: number;
    /** The column as it is stored. */
    old: Column | undefined;
    /** Whether the server can only declare, but not rewrite stored documents. */
    onlyDeclares: boolean;
    onremove: () => void;
  }

  let { design = $bindable(), column = $bindable(), position, old, onlyDeclares, onremove }: Props = $props();

  const NEEDS_SQL = "This needs a server that is built with SQL";
  const rank = $derived(design.primary.indexOf(column.id));
  const example = $derived(sizeExample(column.type));
  const isListed = (type: string): boolean => TYPE_GROUPS.some(([, types]) => types.includes(type));
  const isLocked = $derived(onlyDeclares && old !== undefined);
  const holdsFiles = $derived(isFileType(column.type));
  /** SQL converts nothing to files. ReQL declares them for a field without values. */
  const isImpossible = (type: string): boolean => isFileType(type) && old !== undefined && old.type !== type && !onlyDeclares;

  function setType(type: string): void {
    if (sizeExample(type) !== example) column.size = "";
    column.type = type;
    if (column.defaultKind !== "other" && !defaultKindsOf(type).includes(column.defaultKind)) column.defaultKind = "none";
    if (type === "") column.isRequired = false;
  }

  function setDefault(kind: Column["defaultKind"]): void {
    column.defaultText = kind === old?.defaultKind ? old.defaultText : "";
    column.defaultKind = kind;
  }

  function setKey(isKey: boolean): void {
    design.primary = isKey ? [...design.primary, column.id] : design.primary.filter((id) => id !== column.id);
  }
</script>

<div class="column" role="group" aria-label="Column {position}">
  <input class="input name" aria-label="Column name" placeholder="name" bind:value={column.name} readonly={isLocked} title={isLocked ? NEEDS_SQL : undefined} spellcheck="false" autocomplete="off" autocapitalize="off" />
  <div class="pair type">
    <select class="input" aria-label="Type" bind:value={() => column.type, setType}>
      {#if old?.type === ""}<option value="">any (not declared)</option>{:else if old && !isListed(old.type)}<option>{old.type}</option>{/if}
      {#each TYPE_GROUPS as [label, types] (label)}
        <optgroup label={types.some(isImpossible) ? `${label} (need a new column)` : label}>{#each types as type (type)}<option disabled={isImpossible(type)}>{type}</option>{/each}</optgroup>
      {/each}
    </select>
    {#if example}<input class="input size" aria-label="Size" placeholder="size" title="For example {example}" bind:value={column.size} autocomplete="off" />{/if}
  </div>
  <div class="pair initial">
    <select class="input" aria-label="Default" disabled={column.type === "" || (column.type === "file" && column.defaultKind === "none")} bind:value={() => column.defaultKind, setDefault}>
      {#each defaultKindsOf(column.type) as kind (kind)}<option value={kind}>{DEFAULT_LABELS[kind]}</option>{/each}
      {#if old?.defaultKind === "other"}<option value="other">{old.defaultText}</option>{/if}
    </select>
    {#if column.defaultKind === "value"}<input class="input" aria-label="Default value" bind:value={column.defaultText} spellcheck="false" autocomplete="off" autocapitalize="off" />{/if}
  </div>
  <label class="check required">
    <input type="checkbox" disabled={column.type === "" || rank >= 0 || column.defaultKind === "identity"} bind:checked={() => needsValue(design, column), (is) => (column.isRequired = is)} /><span>NOT NULL</span>
  </label>
  <label class="check key" title={onlyDeclares ? NEEDS_SQL : undefined}>
    <input type="checkbox" disabled={onlyDeclares || (holdsFiles && rank < 0)} bind:checked={() => rank >= 0, setKey} /><span>Primary key</span>
    {#if rank >= 0 && design.primary.length > 1}<b class="tag accent figures">{rank + 1}</b>{/if}
  </label>
  <button class="button quiet icon remove" type="button" aria-label="Remove column {column.name}" title="Remove" disabled={isLocked && (old?.type === "" || rank >= 0)} onclick={onremove}><Trash /></button>
  {#if holdsFiles}
    <div class="files">
      <label><span class="soft">Largest size</span><input class="input" placeholder="any, or 5 MB" bind:value={column.files.size} spellcheck="false" autocomplete="off" /></label>
      <label><span class="soft">Media types</span><input class="input" placeholder="any, or image/*, application/pdf" bind:value={column.files.types} spellcheck="false" autocomplete="off" autocapitalize="off" /></label>
      <label><span class="soft">Thumbnails in pixels</span><input class="input" placeholder="none, or 64, 256" bind:value={column.files.thumbnails} spellcheck="false" autocomplete="off" /></label>
    </div>
  {/if}
</div>

<style>
  .column {
    display: grid;
    grid-template: "name type value required key remove" / var(--tracks);
    gap: var(--space-2);
  }

  .name {
    grid-area: name;
  }

  .name[readonly],
  select:disabled {
    background: var(--surface-sunken);
  }

  .pair {
    display: flex;
    gap: var(--space-1);
    min-width: 0;
  }

  .type {
    grid-area: type;
  }

  .size {
    flex: 0 0 62px;
  }

  .initial {
    grid-area: value;
  }

  .initial select:not(:only-child) {
    flex: 0 0 88px;
  }

  .required {
    grid-area: required;
  }

  .key {
    grid-area: key;
  }

  .remove {
    grid-area: remove;
  }

  .files {
    display: grid;
    grid-column: 2 / -2;
    grid-template-columns: minmax(0, 1fr) minmax(0, 2fr) minmax(0, 1fr);
    gap: var(--space-2);
    margin-bottom: var(--space-2);
  }

  .files span {
    display: block;
    font-size: var(--text-small);
  }

  .check {
    white-space: nowrap;
  }

  /* The heads name the boxes. */
  @container (width >= 680px) {
    .check span {
      position: absolute;
      width: 1px;
      overflow: hidden;
      clip-path: inset(50%);
    }

    .check {
      position: relative;
    }
  }

  @container (width < 680px) {
    .column {
      grid-template: "name name remove" "type type type" "value value value" "required key key" 24px / auto 1fr auto;
      padding-bottom: var(--space-3);
      border-bottom: 1px solid var(--line);
    }

    .files {
      grid-column: 1 / -1;
      grid-template-columns: minmax(0, 1fr);
      margin-bottom: 0;
    }

    .required {
      margin-right: var(--space-3);
    }

    .name {
      font-weight: 600;
    }
  }
</style>

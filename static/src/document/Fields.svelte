<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import type { Document, Json } from "../api/types";
  import { columnOf } from "../column/column";
  import { referenceOf, type Reference } from "../grid/references";
  import { equalJson, fieldOf, withoutFields } from "../lib/values";
  import { computedFields, inDeclaredOrder, isFixed, primaryColumns, type Declarations } from "../table/declarations";
  import type { TableName } from "../table/edits";
  import DeclaredField from "./DeclaredField.svelte";
  import Field from "./Field.svelte";

  interface Props {
    place: TableName;
    document: Document;
    table: Declarations;
    /** The foreign keys of the table. */
    references: Reference[];
    /** Whether the document already exists, so that its key cannot be changed. */
    stored: boolean;
    readOnly: boolean;
    /** Receives the document after each valid input. */
    onchange: (document: Document) => void;
    /** Whether all inputs are valid. */
    valid: boolean;
  }

  let { place, document, table, references, stored, readOnly, onchange, valid = $bindable() }: Props = $props();

  /** Fields whose input is not valid. */
  let wrong = $state.raw<ReadonlySet<string>>(new Set());
  let added = $state("");
  /** How often a lookup has filled in each field. Its input then begins anew. */
  let lookups = $state.raw<ReadonlyMap<string, number>>(new Map());
  const isLocked = (name: string): boolean => readOnly || (stored ? isFixed(table, name) : computedFields(table).includes(name));
  // A key that the server forms only repeats its columns.
  const isShown = (name: string): boolean => columnOf(table, name) !== undefined || (Object.hasOwn(document, name) && !(table.key_columns && name === table.primary_key));
  const names = $derived(inDeclaredOrder(table, [table.primary_key, ...Object.keys(document)]).filter(isShown));

  // svelte-ignore state_referenced_locally
  const first = names.find((name) => !isLocked(name) && (stored || !columnOf(table, name)?.initial)) ?? names.find((name) => !isLocked(name));

  function mark(name: string, isWrong: boolean): void {
    const next = new Set(wrong);
    if (isWrong) next.add(name);
    else next.delete(name);
    wrong = next;
    valid = next.size === 0;
  }

  function change(name: string, value: Json | undefined): void {
    mark(name, value === undefined);
    if (value !== undefined) onchange({ ...document, [name]: value });
  }

  function remove(name: string): void {
    mark(name, false);
    onchange(withoutFields(document, [name]));
  }

  function pick(values: Document): void {
    // A row that differs in a locked column is then refused, with the reason.
    const changed = Object.keys(values).filter((name) => !isLocked(name) || !equalJson(fieldOf(values, name), fieldOf(document, name)));
    for (const name of changed) mark(name, false);
    onchange({ ...document, ...values });
    lookups = new Map([...lookups, ...changed.map((name) => [name, (lookups.get(name) ?? 0) + 1] as const)]);
  }

  function add(event: SubmitEvent): void {
    event.preventDefault();
    if (!names.includes(added) && !Object.hasOwn(document, added)) onchange({ ...document, [added]: "" });
    added = "";
  }
</script>

<div class="fields">
  {#each names as name (name)}
    {@const fixed = isLocked(name)}
    {@const column = columnOf(table, name)}
    {#if column}
      {#key lookups.get(name)}
        <DeclaredField
          {place}
          {column}
          {fixed}
          value={fieldOf(document, name)}
          blank={stored || (column.isNullable && column.initial === null) ? null : undefined}
          isKey={primaryColumns(table).includes(name)}
          reference={referenceOf(references, name)}
          autofocus={name === first}
          onchange={(value) => (value === undefined ? remove(name) : change(name, value))}
          oninvalid={() => mark(name, true)}
          onpick={pick}
        />
      {/key}
    {:else}
      <Field {name} value={document[name] ?? null} {fixed} autofocus={name === first} onchange={(value) => change(name, value)} onremove={fixed ? undefined : () => remove(name)} />
    {/if}
  {:else}<p class="soft">The document has no fields yet.</p>{/each}
  {#if !readOnly}
    <form class="row" onsubmit={add}>
      <input class="input" aria-label="Name of the new field" placeholder="New field" required spellcheck="false" autocomplete="off" bind:value={added} />
      <button class="button" type="submit"><Plus />Add</button>
    </form>
  {/if}
</div>

<style>
  form {
    max-width: 320px;
    padding: var(--space-2) 0;
  }
</style>

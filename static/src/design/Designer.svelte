<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import Trash from "@lucide/svelte/icons/trash-2";
  import X from "@lucide/svelte/icons/x";
  import { flushSync } from "svelte";
  import type { TableName } from "../table/edits";
  import ColumnRow from "./ColumnRow.svelte";
  import ForeignKeyRow from "./ForeignKeyRow.svelte";
  import { columnOf, newColumn, newId, withoutColumn, type Design, type Unique } from "./model";

  /** The inputs for the columns and keys of a table. */
  interface Props {
    place: TableName;
    design: Design;
    /** The stored design, if the table exists. */
    before?: Design;
    /** Whether the server can only declare, but not rewrite stored documents. */
    onlyDeclares?: boolean;
  }

  let { place, design = $bindable(), before, onlyDeclares = false }: Props = $props();

  let root: HTMLElement;

  /** Changes a list, and gives the focus to its last entry, or else to its button. */
  function change(list: string, act: () => void, focusesEntry: boolean): void {
    flushSync(act);
    const section = root.querySelector(`[data-list=${list}]`);
    const entry = [...(section?.querySelectorAll("[role=group]") ?? [])].at(-1);
    (focusesEntry ? entry?.querySelector<HTMLElement>("input, select") : section?.querySelector<HTMLElement>(".add"))?.focus();
  }

  export const addColumn = (): void => change("columns", () => design.columns.push(newColumn()), true);
  const addUnique = (): void => change("uniques", () => design.uniques.push({ id: newId(), columns: [] }), true);
  const addForeign = (): void => change("foreigns", () => design.foreigns.push({ id: newId(), columns: [], target: null, references: [], onDelete: "restrict" }), true);

  function extend(key: Unique, select: HTMLSelectElement): void {
    key.columns.push(select.value);
    select.value = "";
  }

  /** Enter in a half-filled form must not submit it. */
  function onkeydown(event: KeyboardEvent): void {
    if (event.key === "Enter" && event.target instanceof HTMLInputElement) event.preventDefault();
  }
</script>

<div class="designer" role="presentation" bind:this={root} {onkeydown}>
  <div class="list" data-list="columns">
    <h2>Columns</h2>
    <div class="heads soft" aria-hidden="true"><span>Name</span><span>Type</span><span>Default</span><span>NOT NULL</span><span>Primary key</span></div>
    {#each design.columns as { id }, at (id)}
      <ColumnRow bind:design bind:column={design.columns[at]!} position={at + 1} old={before && columnOf(before, id)} {onlyDeclares} onremove={() => change("columns", () => (design = withoutColumn(design, id)), false)} />
    {/each}
    <button class="button add" type="button" onclick={addColumn}><Plus />Add column</button>
    {#if design.primary.length === 0}<p class="soft">Without a primary key, each row gets a generated one in the field <code>_key</code>.</p>{/if}
    {#if !before && design.columns.some(({ id, defaultKind }) => defaultKind === "identity" && design.primary.includes(id))}
      <p class="soft">If browsers write to this table, give its key the type <code>uuid</code>: offline, they cannot draw the next number.</p>
    {/if}
  </div>

  <div class="list" data-list="uniques">
    <h2>Unique keys</h2>
    {#each design.uniques as key, at (key.id)}
      <div class="key" role="group" aria-label="Unique key {at + 1}">
        <div class="parts">
          {#each key.columns as id, position (id)}
            {@const name = columnOf(design, id)?.name}
            <button class="button chip" type="button" aria-label="Take {name} out of the key" onclick={() => key.columns.splice(position, 1)}><span>{name}</span><X /></button>
          {/each}
          <select class="input" aria-label="Add a column to the key" onchange={({ currentTarget }) => extend(key, currentTarget)}>
            <option value="">{key.columns.length > 0 ? "and…" : "choose…"}</option>
            {#each design.columns.filter(({ id }) => !key.columns.includes(id)) as { id, name } (id)}<option value={id}>{name}</option>{/each}
          </select>
        </div>
        <button class="button quiet icon" type="button" aria-label="Remove unique key {at + 1}" title="Remove" onclick={() => change("uniques", () => design.uniques.splice(at, 1), false)}><Trash /></button>
      </div>
    {/each}
    <button class="button add" type="button" onclick={addUnique}><Plus />Add unique key</button>
  </div>

  <div class="list" data-list="foreigns">
    <h2>Foreign keys</h2>
    {#each design.foreigns as { id }, at (id)}
      <div class="key" role="group" aria-label="Foreign key {at + 1}">
        <div class="parts"><ForeignKeyRow {place} {design} bind:key={design.foreigns[at]!} /></div>
        <button class="button quiet icon" type="button" aria-label="Remove foreign key {at + 1}" title="Remove" onclick={() => change("foreigns", () => design.foreigns.splice(at, 1), false)}><Trash /></button>
      </div>
    {/each}
    <button class="button add" type="button" onclick={addForeign}><Plus />Add foreign key</button>
  </div>
</div>

<style>
  .designer {
    --tracks: minmax(0, 3fr) minmax(0, 3fr) minmax(0, 4fr) 64px 72px var(--control-height);
    container-type: inline-size;
    display: flex;
    flex-direction: column;
    gap: var(--space-4);
  }

  .list {
    display: flex;
    flex-direction: column;
    gap: var(--space-2);
  }

  .heads {
    display: grid;
    grid-template-columns: var(--tracks);
    gap: var(--space-2);
    margin-bottom: -4px;
    font-size: var(--text-small);
    white-space: nowrap;
  }

  .add {
    align-self: start;
  }

  .key {
    display: flex;
    align-items: end;
    gap: var(--space-2);
  }

  .key > .button {
    flex: none;
  }

  .parts {
    display: flex;
    flex: 1;
    flex-wrap: wrap;
    gap: var(--space-2);
    min-width: 0;
  }

  .parts > select {
    width: 120px;
  }

  .chip {
    max-width: 100%;
    border-color: transparent;
    background: var(--surface-selected);
    color: var(--accent-ink);
  }

  .chip span {
    overflow: hidden;
    text-overflow: ellipsis;
  }

  @container (width < 680px) {
    .heads {
      display: none;
    }

    .key {
      padding-bottom: var(--space-3);
      border-bottom: 1px solid var(--line);
    }
  }
</style>

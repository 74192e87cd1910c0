<script lang="ts">
  import { catalog, isDesignable } from "../lib/catalog.svelte";
  import { equalJson } from "../lib/values";
  import type { TableName } from "../table/edits";
  import { ACTIONS, keysOf, namesOf, referencesOf, type Design, type Foreign } from "./model";

  let { place, design, key = $bindable() }: { place: TableName; design: Design; key: Foreign } = $props();

  /** Names of databases and tables contain no dots. */
  const OWN = ".";
  const textOf = (target: TableName | null): string => (target ? `${target.database}.${target.table}` : OWN);

  const others = $derived.by(() => {
    const tables = catalog.tables.filter((table) => isDesignable(table) && keysOf(table).length > 0).map(({ db, name }) => ({ database: db, table: name }));
    // The user may not see the table that a stored key refers to.
    const all = new Map([...tables, ...(key.target ? [key.target] : [])].map((target) => [textOf(target), target]));
    all.delete(textOf(place));
    return [...all.values()].sort((left, right) => Number(right.database === place.database) - Number(left.database === place.database));
  });
  const candidates = $derived(candidatesOf(key.target));

  function candidatesOf(target: TableName | null): string[][] {
    if (!target) return [design.primary, ...design.uniques.map(({ columns }) => columns)].filter((columns) => columns.length > 0);
    const table = catalog.find(target.database, target.table);
    return table ? keysOf(table) : [key.references];
  }

  function setTarget(text: string): void {
    key.target = others.find((other) => textOf(other) === text) ?? null;
    key.columns = [];
    setReferences(candidatesOf(key.target)[0] ?? []);
  }

  function setReferences(references: string[]): void {
    key.references = [...references];
    key.columns = referencesOf(design, key).map((name, at) => key.columns[at] || likelyColumn(name));
  }

  /** For `id` of `customers`, such names as `customer_id` and `customer`. */
  function likelyColumn(referenced: string): string {
    if (!key.target) return "";
    const one = key.target.table.replace(/s$/, "");
    const plain = (name: string): string => name.toLowerCase().replaceAll(/[_\s]/g, "");
    const names = [one + referenced, ...(key.references.length === 1 ? [one] : []), ...(referenced === "id" ? [] : [referenced])].map(plain);
    return design.columns.find(({ name }) => names.includes(plain(name)))?.id ?? "";
  }
</script>

<label class="part">
  <span class="soft">Table</span>
  <select class="input" bind:value={() => (key.target || key.references.length > 0 ? textOf(key.target) : ""), setTarget}>
    <option value="" disabled>choose…</option>
    <option value={OWN}>this table</option>
    {#each others as other (textOf(other))}<option value={textOf(other)}>{other.database === place.database ? other.table : textOf(other)}</option>{/each}
  </select>
</label>
{#if key.references.length > 0 && (candidates.length > 1 || !equalJson(candidates[0], key.references))}
  <label class="part">
    <span class="soft">Its key</span>
    <select class="input" bind:value={() => candidates.findIndex((columns) => equalJson(columns, key.references)), (at) => setReferences(candidates[at] ?? [])}>
      <option value={-1} disabled>choose…</option>
      {#each candidates as columns, at (at)}<option value={at}>{(key.target ? columns : namesOf(design, columns)).join(", ")}</option>{/each}
    </select>
  </label>
{/if}
{#each referencesOf(design, key) as referenced, at (at)}
  <label class="part">
    <span class="soft">Column that refers to <code>{referenced}</code></span>
    <select class="input" bind:value={key.columns[at]}>
      <option value="" disabled>choose…</option>
      {#each design.columns as { id, name } (id)}<option value={id}>{name}</option>{/each}
    </select>
  </label>
{/each}
<label class="part">
  <span class="soft">On delete</span>
  <select class="input" bind:value={key.onDelete}>
    {#each Object.entries(ACTIONS) as [value, label] (value)}<option {value}>{label}</option>{/each}
  </select>
</label>

<style>
  .part {
    display: flex;
    flex: 0 1 180px;
    flex-direction: column;
    gap: 2px;
    min-width: 0;
  }

  span {
    overflow: hidden;
    font-size: var(--text-small);
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  @container (width < 680px) {
    .part {
      flex-grow: 1;
    }
  }
</style>

<script lang="ts">
  import { catalog } from "../lib/catalog.svelte";
  import { href } from "../lib/route";
  import { isPlaceholder } from "../table/declarations";

  /** The tables of a database in the sidebar. A link keeps the open tab. */
  let { database, table, tab }: { database: string; table: string; tab: string | undefined } = $props();

  /** With more tables, there is a filter. */
  const UNFILTERED_MAX = 12;
  const SHOWN_MAX = 200;
  /** The tabs that every table has. */
  const COMMON_TABS = ["schema", "design", "indexes", "rules", "changes", "api", "settings"];

  let text = $state("");
  const names = $derived(catalog.tables.filter((other) => other.db === database && !isPlaceholder(other)).map(({ name }) => name));
  const hasFilter = $derived(names.length > UNFILTERED_MAX);
  const found = $derived(hasFilter ? names.filter((name) => name.toLowerCase().includes(text.trim().toLowerCase())) : names);
  const kept = $derived(tab !== undefined && COMMON_TABS.includes(tab) ? [tab] : []);
</script>

<nav aria-label="Tables of {database}">
  <p class="faint" title={database}>Tables of {database}</p>
  {#if hasFilter}<input class="input" type="search" aria-label="Find a table in {database}" placeholder="Find" bind:value={text} />{/if}
  <div class="list">
    {#each found.slice(0, SHOWN_MAX) as name (name)}
      <a href={href(["tables", database, name, ...kept])} title={name} aria-current={name === table ? "true" : undefined}>{name}</a>
    {/each}
    {#if found.length > SHOWN_MAX}<p class="faint">and {found.length - SHOWN_MAX} more</p>{/if}
  </div>
</nav>

<style>
  nav {
    display: flex;
    flex: 1000 1 0;
    flex-direction: column;
    gap: var(--space-1);
    min-height: 120px;
    margin-top: var(--space-2);
    padding-top: var(--space-2);
    border-top: 1px solid var(--line);
  }

  .input {
    flex: none;
  }

  .list {
    overflow-y: auto;
  }

  p,
  a {
    display: block;
    flex: none;
    padding: 0 var(--space-2);
    overflow: hidden;
    line-height: 26px;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  p {
    font-size: var(--text-small);
  }

  a {
    border-radius: var(--radius);
    outline-offset: -2px;
    color: var(--ink-soft);
  }

  a:hover {
    background: var(--surface-hover);
    color: var(--ink);
    text-decoration: none;
  }

  a[aria-current] {
    color: var(--accent-ink);
    font-weight: 600;
  }

  @media (width < 1040px) {
    nav {
      display: none;
    }
  }
</style>

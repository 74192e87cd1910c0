<script lang="ts">
  import Network from "@lucide/svelte/icons/network";
  import Plus from "@lucide/svelte/icons/plus";
  import Trash from "@lucide/svelte/icons/trash-2";
  import Upload from "@lucide/svelte/icons/upload";
  import { untrack } from "svelte";
  import { run, write } from "../api/client";
  import { Query, reql, SYSTEM_DATABASE, tableQuery } from "../api/reql";
  import Access from "../components/Access.svelte";
  import Confirm from "../components/Confirm.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import Tour from "../components/Tour.svelte";
  import NewTable from "../design/NewTable.svelte";
  import { diagramAddress } from "../diagram/address";
  import { catalog, likelyDatabase, type TableInfo } from "../lib/catalog.svelte";
  import DropArea from "../import/DropArea.svelte";
  import { formatBytes, formatCount, formatShort, plural } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { href } from "../lib/route";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { isPlainView, printPrimaryKey } from "./declarations";
  import NewDatabase from "./NewDatabase.svelte";
  import { diskBytes, fetchSizes } from "./sizes";

  const PERIOD_MS = 3000;

  let search = $state("");
  let creating = $state<{ database: string } | null>(null);
  let naming = $state(false);
  let dropping = $state<{ database: string; table: string | null } | null>(null);
  let systemShown = $state(false);

  const sizes = new Poll(fetchSizes, PERIOD_MS);
  // Other clients create and drop tables, too.
  const names = new Poll(() => catalog.load(), PERIOD_MS, { rest: 10 });
  const groups = $derived(
    catalog.databases
      .map((database) => ({ database, tables: catalog.tables.filter((table) => table.db === database && fits(table)) }))
      .filter(({ database, tables }) => tables.length > 0 || database.includes(search)),
  );
  const configurable = $derived(catalog.databases.filter((database) => session.may("config", { database })));
  const likely = $derived(likelyDatabase(configurable));
  const summary = $derived.by(() => {
    const parts = [`${plural(catalog.tables.length, "table")} in ${plural(catalog.databases.length, "database")}`];
    const counts = [...(sizes.value?.counts.values() ?? [])];
    const documents = plural(counts.reduce((sum, count) => sum + count, 0), "document");
    if (counts.length >= catalog.tables.filter((table) => !isPlainView(table)).length) parts.push(documents);
    else if (counts.length > 0) parts.push(`at least ${documents}`);
    if (sizes.value?.storage) parts.push(`${formatBytes(diskBytes(sizes.value.storage))} on disk`);
    return parts.join(", ");
  });

  void names.refresh().then(() => sizes.refresh());

  function fits(table: TableInfo): boolean {
    return `${table.db}.${table.name}`.toLowerCase().includes(search.toLowerCase());
  }

  async function drop(): Promise<void> {
    if (!dropping) return;
    const { database, table } = dropping;
    await write(table ? reql`r.db(${database}).tableDrop(${table})` : reql`r.dbDrop(${database})`);
    toasts.say(`Dropped ${table ? `${database}.${table}` : database}.`);
    await catalog.load();
  }

  async function lostDocuments(): Promise<number> {
    const target = dropping;
    if (!target) return 0;
    if (!session.may("read", { database: target.database, ...(target.table ? { table: target.table } : {}) })) throw new Error("The user may not count them.");
    const tables = target.table ? [target.table] : catalog.tableNames(target.database);
    const stored = tables.filter((table) => !isPlainView(catalog.declarations({ database: target.database, table })));
    const counts = stored.map((name) => reql`${tableQuery(target.database, name)}.count()`);
    return run<number>(new Query(`r.expr([${counts.join(", ")}]).sum()`));
  }

  /** Whether the user may read the statistics of tables. */
  const measured = $derived(session.sees("stats"));

  function rateOf(table: TableInfo, field: "reads" | "writes"): string {
    const rate = sizes.value?.rates.get(table.id)?.[field];
    return rate === undefined ? "–" : formatShort(rate);
  }
</script>

<DropArea place={likely === undefined ? null : { database: likely }}>
{#snippet children(chooseFile)}
<div class="page">
  <header>
    <div>
      <h1>Tables</h1>
      <p class="soft figures">{#if catalog.loaded}{summary}{:else}&nbsp;{/if}</p>
    </div>
    <span class="spacer"></span>
    <input class="input search" type="search" placeholder="Find a table" aria-label="Find a table" bind:value={search} />
    {#if session.may("config", {})}<button class="button" type="button" onclick={() => (naming = true)}><Plus />Database</button>{/if}
    {#if configurable.length > 0}<button class="button" type="button" title="Import a file into a new table, or drop it here" onclick={chooseFile}><Upload />Import</button>{/if}
    {#if configurable.length > 0}<button class="button primary" type="button" onclick={() => (creating = { database: likely ?? "test" })}><Plus />Table</button>{/if}
  </header>

  {#if catalog.failure}<Failure error={catalog.failure} />
  {:else if !catalog.loaded}<Loading />
  {:else if sizes.failure}<Failure error="The sizes of the tables could not be read. {sizes.failure}" />{/if}
  {#if catalog.loaded && catalog.restricted && catalog.tables.length === 0}<Access />{/if}
  {#if session.may("config", {})}<Tour tables={catalog.tables.length} onloaded={() => sizes.refresh()} />{/if}

  <div class="stack groups" class:stale={sizes.stale}>
    {#each groups as { database, tables } (database)}
      <section class="card" aria-label="Database {database}">
        <header>
          <h2>{database}</h2>
          <span class="tag figures">{tables.length}</span>
          <span class="spacer"></span>
          {#if tables.length > 0}<a class="button quiet" href={diagramAddress(database)}><Network />Diagram</a>{/if}
          {#if configurable.includes(database)}
            <button class="button quiet" type="button" onclick={() => (creating = { database })}><Plus />Table</button>
            <button class="button quiet icon" type="button" aria-label="Drop database {database}" title="Drop database" onclick={() => (dropping = { database, table: null })}><Trash /></button>
          {/if}
        </header>
        {#if tables.length > 0}
          <div class="scroll-x">
            <table class="table">
              <thead>
                <tr>
                  <th>Table</th><th class="number">Documents</th>{#if measured}<th class="number" title="Size of the documents, estimated from a sample">Size</th><th class="number rate">Reads / s</th><th class="number rate">Writes / s</th>{/if}
                  <th>Key</th><th>Indexes</th><th>Properties</th><th><span class="unseen">Actions</span></th>
                </tr>
              </thead>
              <tbody>
                {#each tables as table (table.id)}
                  {@const count = sizes.value?.counts.get(`${database}.${table.name}`)}
                  {@const bytes = sizes.value?.bytes.get(table.id)}
                  <tr>
                    <td><a class="name" href={href(["tables", database, table.name])}>{table.name}</a></td>
                    <td class="number">{count === undefined ? "–" : formatCount(count)}</td>
                    {#if measured}
                      <td class="number">{bytes === undefined || isPlainView(table) ? "–" : `≈ ${formatBytes(bytes)}`}</td>
                      <td class="number rate">{rateOf(table, "reads")}</td>
                      <td class="number rate">{rateOf(table, "writes")}</td>
                    {/if}
                    <td>{#if !isPlainView(table)}<code>{printPrimaryKey(table)}</code>{/if}</td>
                    <td class="indexes">{#if table.indexes.length > 0}<a class="soft" href={href(["tables", database, table.name, "indexes"])}>{plural(table.indexes.length, "index", "indexes")}</a>{/if}</td>
                    <td class="properties">
                      {#if isPlainView(table)}<span class="tag accent">SQL view</span>
                      {:else if table.sql?.functions}<span class="tag accent">SQL function</span>
                      {:else if table.view}<span class="tag accent">view</span>
                      {:else if table.sql?.view}<span class="tag accent">materialized view</span>{/if}
                      {#if table.table_type}<span class="tag accent">{table.table_type.kind} table</span>{/if}
                      {#if table.cold}<span class="tag">cold tier</span>{/if}
                      {#if table.ttl}<span class="tag">expires</span>{/if}
                      {#if table.columns}<span class="tag">{plural(table.columns.length, "column")}</span>
                      {:else if table.long_keys}<span class="tag">long keys</span>{/if}
                      {#if table.write_hook}<span class="tag">write hook</span>{/if}
                      {#if table.durability === "soft"}<span class="tag warn">soft</span>{/if}
                    </td>
                    <td class="number">
                      {#if configurable.includes(database)}<button class="button quiet icon" type="button" aria-label="Drop table {table.name}" title="Drop table" onclick={() => (dropping = { database, table: table.name })}><Trash /></button>{/if}
                    </td>
                  </tr>
                {/each}
              </tbody>
            </table>
          </div>
        {:else}
          <p class="none soft">{catalog.tableNames(database).length > 0 ? `No table matches “${search}”.` : "No tables yet."}</p>
        {/if}
      </section>
    {:else}
      {#if search && catalog.loaded}<p class="soft">No table or database matches “{search}”.</p>{/if}
    {/each}
    {#if catalog.systemTables.length > 0}
      <section class="card" aria-label="System tables">
        <header>
          <h2>{SYSTEM_DATABASE}</h2>
          <span class="tag">the server itself</span>
          <span class="spacer"></span>
          <button class="button quiet" type="button" aria-expanded={systemShown} onclick={() => (systemShown = !systemShown)}>{systemShown ? "Hide" : "Show"}</button>
        </header>
        {#if systemShown}
          <ul class="system">
            {#each catalog.systemTables as name (name)}
              <li><a href={href(["explorer"], { query: `r.db("${SYSTEM_DATABASE}").table("${name}")` })}><code>{name}</code></a></li>
            {/each}
          </ul>
        {/if}
      </section>
    {/if}
  </div>
</div>
{/snippet}
</DropArea>

{#if creating}<NewTable database={creating.database} onclose={() => (creating = null)} />{/if}
{#if naming}<NewDatabase onclose={() => (naming = false)} />{/if}
{#if dropping}
  {@const name = dropping.table ?? dropping.database}
  <Confirm title="Drop {dropping.table ? 'table' : 'database'} {name}?" action="Drop {name}" typed={name} onconfirm={drop} onclose={() => (dropping = null)}>
    <p>
      {#await untrack(lostDocuments)}Counting its documents…
      {:then lost}{lost > 0 ? `${plural(lost, "document")} will be lost.` : "It contains no documents."}
      {:catch}Its documents, which could not be counted, will be lost.{/await}
      This cannot be undone.
    </p>
  </Confirm>
{/if}

<style>
  .search {
    width: 220px;
  }

  .groups {
    gap: var(--space-4);
  }

  .card > header {
    flex-wrap: wrap;
    row-gap: 0;
  }

  .name {
    color: var(--ink);
    font-weight: 550;
  }

  .indexes,
  .properties {
    white-space: nowrap;
  }

  .none {
    padding: var(--space-4);
  }

  .system {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-1) var(--space-4);
    padding: var(--space-3) var(--space-4);
  }

  @media (width < 760px) {
    .rate {
      display: none;
    }

    .search {
      width: 100%;
      order: 3;
    }
  }
</style>

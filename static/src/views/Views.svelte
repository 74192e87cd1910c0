<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import Trash from "@lucide/svelte/icons/trash-2";
  import { write } from "../api/client";
  import { reql } from "../api/reql";
  import type { Json } from "../api/types";
  import Confirm from "../components/Confirm.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import { catalog, type TableInfo } from "../lib/catalog.svelte";
  import { href } from "../lib/route";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import type { TableName } from "../table/edits";
  import NewView from "./NewView.svelte";
  import ViewQuery from "./ViewQuery.svelte";
  import { exampleOf, removalQuery, viewsReading, type View } from "./views";
  import ViewState from "./ViewState.svelte";

  /** `sample` has some documents of the table, for an example. It is null until they are loaded. */
  let { place, info, sample }: { place: TableName; info: TableInfo; sample: readonly Json[] | null } = $props();

  const { database } = $derived(place);
  const views = $derived(viewsReading(catalog.tables, place));
  let loaded = $state(false);
  let creating = $state(false);
  let removing = $state.raw<View | null>(null);
  let drops = $state(false);

  // Others may have changed the views since the tables were listed.
  void catalog.load().then(() => (loaded = true));

  async function remove(view: View): Promise<void> {
    // Dropping the table also removes its entry.
    if (drops) await write(reql`r.db(${database}).tableDrop(${view.into})`);
    else await write(removalQuery(database, view));
    toasts.say(drops ? `Dropped view ${view.into}.` : `${view.into} is an ordinary table now.`);
    await catalog.load();
  }
</script>

<div class="page">
  <header>
    <p class="soft about">A view is a read-only table with the result of a query. The server keeps it up to date.</p>
    <button class="button primary" type="button" disabled={!sample} onclick={() => (creating = true)}><Plus />New view</button>
  </header>
  {#if catalog.failure}<Failure error={catalog.failure} />
  {:else if !loaded}<Loading />
  {:else if views.length === 0}<p class="card empty soft">No views read this table.</p>
  {:else}
    <ul class="card" aria-label="Views">
      {#each views as view (view.into)}
        <li>
          <div class="what">
            <p>
              <a class="name" href={href(["tables", database, view.into])}>{view.into}</a>
              {#if view.source !== place.table}<span class="soft">a view of {view.source} that joins this table</span>{/if}
              <ViewState {database} table={view.into} />
            </p>
            <ViewQuery query={view.query} />
          </div>
          {#if session.may("config", { database, table: view.source })}
            <button class="button quiet icon" type="button" aria-label="Remove view {view.into}" title="Remove view" onclick={() => ([removing, drops] = [view, false])}><Trash /></button>
          {/if}
        </li>
      {/each}
    </ul>
  {/if}
</div>

{#if creating && sample}<NewView {place} proposal={exampleOf(info, sample)} onclose={() => (creating = false)} />{/if}
{#if removing}
  {@const view = removing}
  <Confirm title="Remove view {view.into}?" action="Remove view" onconfirm={() => remove(view)} onclose={() => (removing = null)}>
    <div class="stack">
      <p>{drops ? "Its table is dropped with its rows and indexes. Queries that use it will fail." : "It becomes an ordinary table with the rows that it has, and stops following changes."}</p>
      {#if session.may("config", { database })}<label class="check"><input type="checkbox" bind:checked={drops} />Also drop its table</label>{/if}
    </div>
  </Confirm>
{/if}

<style>
  .about {
    flex: 1 1 240px;
  }

  .empty {
    padding: var(--space-6);
    text-align: center;
  }

  li {
    display: flex;
    gap: var(--space-3);
    padding: var(--space-3) var(--space-4);
  }

  li + li {
    border-top: 1px solid var(--line);
  }

  .what {
    display: grid;
    flex: 1;
    gap: var(--space-1);
    min-width: 0;
    overflow-wrap: anywhere;
  }

  .name {
    margin-right: var(--space-1);
    font-weight: 600;
  }

  button {
    flex: none;
  }
</style>

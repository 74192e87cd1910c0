<script lang="ts">
  import { messageOf, write } from "../api/client";
  import { Query } from "../api/reql";
  import Confirm from "../components/Confirm.svelte";
  import Loading from "../components/Loading.svelte";
  import { catalog, isDesignable, type TableInfo } from "../lib/catalog.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { inDeclaredOrder } from "../table/declarations";
  import { fetchIndexes, type IndexDefinition } from "../table/dependents";
  import { editing } from "../table/editing.svelte";
  import type { TableName } from "../table/edits";
  import { changesOf, droppedRulesOf, lossesOf, problemsOf, type Language } from "./changes";
  import Designer from "./Designer.svelte";
  import { designOf, emptyDesign, type Design } from "./model";
  import { alterInReql } from "./reql";
  import { fetchFields, fetchLanguage, runDefinition } from "./server";
  import { alterInSql } from "./sql";
  import Statement from "./Statement.svelte";

  /** Changes the columns and keys of a table. */
  let { place, info }: { place: TableName; info: TableInfo } = $props();

  /** What the form began with. */
  let start = $state.raw<{ language: Language; table: TableInfo; indexes: IndexDefinition[]; design: Design } | null>(null);
  let design = $state(emptyDesign());
  let failure = $state<string | null>(null);
  let isAsking = $state(false);
  let isBusy = $state(false);

  const problems = $derived(problemsOf(design));
  const statement = $derived.by(() => {
    if (!start || problems.length > 0) return "";
    const { language, table, design: before } = start;
    return language === "SQL" ? alterInSql(place, table.sql ?? {}, before, design) : (alterInReql(place, table.indexes, before, design)?.text ?? "");
  });
  const losses = $derived(start?.language === "SQL" && statement ? lossesOf(start.design, design) : []);
  /** Alone, these need no confirmation, because they can be added again. */
  const droppedRules = $derived(start?.language === "SQL" && statement ? droppedRulesOf(start.design, design, start.table, start.indexes) : []);
  const warnings = $derived([...losses, ...droppedRules]);
  const undeclared = $derived(start?.language === "ReQL" ? changesOf(start.design, design).dropped : []);
  const isDirty = $derived(statement !== "" || problems.length > 0);
  guardUnsaved(() => isDirty);

  const declarationsOf = ({ id, primary_key, key_columns, columns, unique_keys, foreign_keys }: TableInfo): string => JSON.stringify([id, primary_key, key_columns, columns, unique_keys, foreign_keys]);

  async function currentTable(): Promise<TableInfo> {
    await catalog.load();
    const table = catalog.find(place.database, place.table);
    if (catalog.failure || !table) throw new Error(catalog.failure ?? "The table no longer exists.");
    return table;
  }

  async function load(): Promise<void> {
    failure = null;
    try {
      const [table, language, indexes] = await Promise.all([currentTable(), fetchLanguage(place.database), fetchIndexes(place)]);
      const stored = designOf(place, table, inDeclaredOrder(table, await fetchFields(place, language)));
      start = { language, table, indexes, design: stored };
      design = structuredClone(stored);
    } catch (error) {
      [start, design, failure] = [null, emptyDesign(), messageOf(error)];
    }
  }

  async function apply(): Promise<void> {
    if (!start) return;
    const [{ language, table }, text] = [start, statement];
    if (declarationsOf(await currentTable()) !== declarationsOf(table)) throw new Error("Someone else has changed the columns or keys. Nothing was changed. Reset the form to see theirs.");
    await (language === "SQL" ? runDefinition(text, place.database) : write(new Query(text)));
    editing.forget(place);
    await load();
    editing.refresh();
    toasts.say(`Changed the design of ${place.table}.`);
  }

  async function submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (isBusy || !statement) return;
    failure = null;
    isAsking = losses.length > 0;
    if (isAsking) return;
    isBusy = true;
    await apply().catch((error: unknown) => (failure = messageOf(error)));
    isBusy = false;
  }

  // svelte-ignore state_referenced_locally
  if (isDesignable(info)) void load();
</script>

<div class="page stack">
  {#if !isDesignable(info)}
    <p class="notice info">This is not a table with columns of its own.</p>
  {:else if start?.language === "ReQL" && info.table_type}
    <p class="notice info">Changing a {info.table_type.kind} table needs a server that is built with SQL.</p>
  {:else if start}
    {#if start.language === "ReQL"}
      <p class="notice info">
        This server is built without SQL. It declares columns and keys, and verifies the stored documents, but does not rewrite them.
        Renaming a column, converting or deleting its values, filling in a new default, and changing the primary key need a build with SQL.
      </p>
    {/if}
    <form class="card stack" onsubmit={submit}>
      <Designer bind:design {place} before={start.design} onlyDeclares={start.language === "ReQL"} />
      <hr />
      <Statement language={start.language} text={statement} {problems} />
      {#if warnings.length > 0}<ul class="notice warn">{#each warnings as loss (loss)}<li>{loss}</li>{/each}</ul>{/if}
      {#each undeclared as { id, name } (id)}<p class="notice info">“{name}” only loses its declaration. The documents keep its values.</p>{/each}
      {#if failure}<p class="notice" role="alert">{failure}</p>{/if}
      <div class="row">
        <button class="button primary" type="submit" aria-disabled={isBusy || !statement || undefined}>{isBusy ? "Applying…" : "Apply"}</button>
        <button class="button" type="button" onclick={load}>Reset</button>
      </div>
    </form>
  {:else if failure}
    <p class="notice" role="alert">{failure}</p>
    <p><button class="button" type="button" onclick={load}>Try again</button></p>
  {:else}
    <Loading />
  {/if}
</div>
{#if isAsking}
  <Confirm title="Change stored data of {place.table}?" action="Apply" onconfirm={apply} onclose={() => (isAsking = false)}>
    <div class="stack">
      <ul>{#each warnings as loss (loss)}<li>{loss}</li>{/each}</ul>
      <p>This cannot be undone.</p>
      <Statement language="SQL" text={statement} />
    </div>
  </Confirm>
{/if}

<style>
  .page {
    max-width: 1040px;
    margin-left: 0;
  }

  form {
    padding: var(--space-4);
  }

  hr {
    width: 100%;
    margin: 0;
    border: 0;
    border-top: 1px solid var(--line);
  }

  ul {
    flex-direction: column;
    gap: 0;
    overflow-wrap: anywhere;
  }
</style>

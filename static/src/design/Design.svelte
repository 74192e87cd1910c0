<script lang="ts">
  import { write } from "../api/client";
  import { NO_TIME_LIMIT } from "../api/outcome";
  import { Query } from "../api/reql";
  import Confirm from "../components/Confirm.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import { renameAll } from "../grid/layout";
  import type { GridSettings } from "../grid/settings.svelte";
  import { Attempt } from "../lib/attempt.svelte";
  import { catalog, isDesignable, type TableInfo } from "../lib/catalog.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { equalJson } from "../lib/values";
  import { inDeclaredOrder, notedOrder } from "../table/declarations";
  import { fetchIndexes, type IndexDefinition } from "../table/dependents";
  import { editing } from "../table/editing.svelte";
  import type { TableName } from "../table/edits";
  import { changesOf, droppedRulesOf, lossesOf, newNamesOf, problemsOf, type Language } from "./changes";
  import { describeConversions } from "./conversions";
  import Designer from "./Designer.svelte";
  import { designOf, emptyDesign, type Design } from "./model";
  import { alterInReql } from "./reql";
  import { fetchFields, fetchLanguage, noteOrder, runDefinition } from "./server";
  import { alterInSql } from "./sql";
  import Statement from "./Statement.svelte";

  /** Changes the columns and keys of a table. */
  let { place, info, settings }: { place: TableName; info: TableInfo; settings: GridSettings } = $props();

  /** What the form began with. */
  let start = $state.raw<{ language: Language; table: TableInfo; indexes: IndexDefinition[]; design: Design } | null>(null);
  let design = $state(emptyDesign());
  /** The losses that the user has to confirm. */
  let asked = $state.raw<string[] | null>(null);
  const attempt = new Attempt();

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
  const retyped = $derived(start?.language === "SQL" && statement ? changesOf(start.design, design).kept.filter(({ isRetyped }) => isRetyped) : []);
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
    attempt.error = null;
    try {
      const [table, language, indexes] = await Promise.all([currentTable(), fetchLanguage(place.database), fetchIndexes(place)]);
      const stored = designOf(place, table, inDeclaredOrder(table, await fetchFields(place, language)));
      start = { language, table, indexes, design: stored };
      design = structuredClone(stored);
    } catch (error) {
      [start, design, attempt.error] = [null, emptyDesign(), error];
    }
  }

  async function apply(): Promise<void> {
    if (!start) return;
    const [{ language, table, design: before }, text] = [start, statement];
    const names = language === "SQL" ? newNamesOf(before, design) : new Map<string, string | null>();
    if (declarationsOf(await currentTable()) !== declarationsOf(table)) throw new Error("The columns or keys have changed since this form was opened, so it was not applied. Reset it to see them.");

    await (language === "SQL" ? runDefinition(text, place.database) : write(new Query(text), {}, NO_TIME_LIMIT));
    editing.forget(place);
    settings.rename(names);
    const order = renameAll(notedOrder(table), names);
    if (!equalJson(order, notedOrder(table))) await noteOrder(place, order).catch(() => toasts.fail("The order of the columns could not be kept."));

    await load();
    editing.refresh();
    toasts.say(`Changed the design of ${place.table}.`);
  }

  async function submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (!statement) return;
    await attempt.run(async () => {
      const text = statement;
      const conversions = await describeConversions(place, retyped);
      if (statement !== text) throw new Error("The form was changed while the values were checked. Press Apply again.");

      if (losses.length + conversions.length > 0) asked = [...conversions, ...warnings];
      else await apply();
    });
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
      {#if retyped.length > 0}<p class="soft">You are asked first if a new type would change any value. The table may be copied, which ends its changefeeds.</p>{/if}
      <Failure error={attempt.error} />
      <div class="row">
        <button class="button primary" type="submit" aria-disabled={attempt.busy || !statement || undefined}>{attempt.busy ? "Applying…" : "Apply"}</button>
        <button class="button" type="button" onclick={load}>Reset</button>
      </div>
    </form>
  {:else if attempt.error}
    <Failure error={attempt.error} />
    <p><button class="button" type="button" onclick={load}>Try again</button></p>
  {:else}
    <Loading />
  {/if}
</div>
{#if asked}
  <Confirm title="Change stored data of {place.table}?" action="Apply" onconfirm={apply} onclose={() => (asked = null)}>
    <div class="stack">
      <ul class="losses">{#each asked as loss (loss)}<li>{loss}</li>{/each}</ul>
      <p>This cannot be undone.</p>
      <Statement language={start?.language ?? "SQL"} text={statement} />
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

  .losses li + li {
    margin-top: var(--space-2);
  }
</style>

<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import { flushSync } from "svelte";
  import { write } from "../api/client";
  import { Query } from "../api/reql";
  import type { Document } from "../api/types";
  import FormDialog from "../components/FormDialog.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { router } from "../lib/router.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { problemsOf, type Language } from "./changes";
  import Designer from "./Designer.svelte";
  import { emptyDesign, newColumn } from "./model";
  import { createInReql } from "./reql";
  import { fetchLanguage, runDefinition } from "./server";
  import { createInSql } from "./sql";
  import Statement from "./Statement.svelte";

  let { database, onclose }: { database: string; onclose: () => void } = $props();

  // svelte-ignore state_referenced_locally
  let chosen = $state(database);
  let name = $state("");
  let primaryKey = $state("id");
  let durability = $state<"hard" | "soft">("hard");
  let expiry = $state("");
  let design = $state(emptyDesign());
  let designer = $state<Designer>();
  let available = $state<Language>("ReQL");

  const place = $derived({ database: chosen, table: name });
  const hasColumns = $derived(design.columns.length > 0);
  const options = $derived<Document>({ ...(!hasColumns && { primary_key: primaryKey }), ...(durability === "soft" && { durability }), ...(expiry && { ttl: { field: expiry } }) });
  /** SQL has no words for these options. */
  const language = $derived(Object.keys(options).length > 0 ? "ReQL" : available);
  const problems = $derived(problemsOf(design));
  const statement = $derived(problems.length > 0 ? "" : language === "SQL" ? createInSql(place, design) : createInReql(place, design, options).text);

  function addColumns(): void {
    const key = newColumn({ name: primaryKey, type: "integer", defaultKind: "identity" });
    flushSync(() => (design = { ...emptyDesign(), columns: [key], primary: [key.id] }));
    designer?.addColumn();
    // ReQL can declare the same.
    fetchLanguage(chosen).then((found) => (available = found), () => null);
  }

  async function create(): Promise<void> {
    const { database, table } = place;
    await (language === "SQL" ? runDefinition(statement, database) : write(new Query(statement)));
    await catalog.load();
    toasts.say(`Created table ${table}.`);
    router.go(["tables", database, table]);
  }
</script>

<FormDialog title="New table" action="Create" wide={hasColumns} dirty={hasColumns} disabled={problems.length > 0} onsubmit={create} {onclose}>
  <div class="fields">
    <label class="field">
      <span>Database</span>
      <select class="input" bind:value={chosen}>{#each catalog.databases as other (other)}<option>{other}</option>{/each}</select>
    </label>
    <label class="field">
      <span>Name</span>
      <!-- svelte-ignore a11y_autofocus -->
      <input class="input" bind:value={name} required pattern="[A-Za-z0-9_\-]+" title="Letters, digits, _ and -" spellcheck="false" autofocus />
    </label>
  </div>
  {#if hasColumns}
    <Designer bind:this={designer} bind:design {place} />
  {:else}
    <label class="field">
      <span>Primary key</span>
      <input class="input" bind:value={primaryKey} required spellcheck="false" />
      <small>The field by which a document is found.</small>
    </label>
    <div class="row">
      <button class="button" type="button" onclick={addColumns}><Plus />Add columns</button>
      <span class="soft">Without them, the table takes any document.</span>
    </div>
  {/if}
  <div class="fields">
    <label class="field">
      <span>Durability</span>
      <select class="input" bind:value={durability}><option>hard</option><option>soft</option></select>
      <small>{durability === "hard" ? "A write is acknowledged when it is on disk." : "Faster, but a power cut may lose the last writes."}</small>
    </label>
    <label class="field">
      <span>Documents expire</span>
      <input class="input" bind:value={expiry} placeholder="never" spellcheck="false" />
      <small>A field with the time at which the document is deleted, such as <code>expires</code>.</small>
    </label>
  </div>
  <Statement {language} text={statement} {problems} />
</FormDialog>

<style>
  .fields {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(200px, 1fr));
    gap: var(--space-3);
  }
</style>

<script lang="ts">
  import { run, write } from "../api/client";
  import { Query, reql, tableQuery } from "../api/reql";
  import type { Document } from "../api/types";
  import CodeEditor from "../components/CodeEditor.svelte";
  import Failure from "../components/Failure.svelte";
  import Message from "../components/Message.svelte";
  import { reqlSupport } from "../editor/reql";
  import { knowledgeOf } from "../explorer/knowledge";
  import { Attempt, refuseOverwriting } from "../lib/attempt.svelte";
  import { catalog, type TableInfo } from "../lib/catalog.svelte";
  import { router } from "../lib/router.svelte";
  import { terms } from "../lib/terms.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { equalJson } from "../lib/values";
  import ChangeLog from "./ChangeLog.svelte";
  import { isPlainView, printPrimaryKey } from "./declarations";
  import type { TableName } from "./edits";
  import { functionOfHook } from "./indexes";

  let { place, info }: { place: TableName; info: TableInfo } = $props();

  terms.load();

  // The form is initialised once, so that reloading does not overwrite the user's changes.
  // svelte-ignore state_referenced_locally
  const initial = info;
  let name = $state(initial.name);
  let database = $state(initial.db);
  let durability = $state(initial.durability);
  let acks = $state(initial.write_acks);
  let expires = $state(initial.ttl !== undefined);
  let expiryField = $state(initial.ttl?.field ?? "");
  let seconds = $state<number | null>(initial.ttl?.seconds ?? null);
  let isServed = $state(Boolean(initial.graphql));
  let hook = $state(initial.write_hook ? functionOfHook(initial.write_hook.query) : "");
  const saving = new Attempt();
  let warnings = $state.raw<string[]>([]);
  const savingHook = new Attempt();
  let isRemovingHook = $state(false);
  const support = reqlSupport(() => knowledgeOf(place.database));

  const entered = (): Document => ({
    name,
    db: database,
    durability,
    write_acks: acks,
    graphql: isServed ? {} : null,
    ttl: expires ? { field: expiryField, ...(seconds ? { seconds } : {}) } : null,
  });
  /** The inputs when they were last saved, and the hook that the server had then. */
  // svelte-ignore state_referenced_locally
  const saved = { settings: entered(), hook, storedHook: initial.write_hook?.query ?? null };
  guardUnsaved(() => !equalJson(entered(), saved.settings) || hook !== saved.hook);

  const table = $derived(tableQuery(place.database, place.table));
  const fetchHook = (): Promise<string | null> => run(reql`${table}.config()("write_hook")("query").default(null)`);

  async function save(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    const settings = entered();
    // Only what the user has edited is sent, so that the changes of others stay, and so do the names for GraphQL.
    const edit = Object.fromEntries(Object.entries(settings).filter(([field, value]) => !equalJson(value, saved.settings[field])));
    const { ttl, ...others } = edit;
    const kept = ttl === undefined ? reql`t` : reql`t.without("ttl")`;
    await saving.run(async () => {
      // `config()` needs the permission `config` on this table. Writing to `table_config` would need permissions on the system table.
      warnings = (await write(reql`${table}.config().replace(t => ${kept}.merge(${ttl ? edit : others}))`)).warnings ?? [];
      saved.settings = settings;
      await catalog.load();
      toasts.say("Saved.");
      if (name !== place.table || database !== place.database) router.go(["tables", database, name, "settings"]);
    });
  }

  async function saveHook(text: string, mode: "check" | "overwrite"): Promise<void> {
    const isRemoval = text.trim() === "";
    isRemovingHook = isRemoval;
    await savingHook.run(async () => {
      // The server prints a hook in its own way, so only a removal can be recognized as stored already.
      if (mode === "check") refuseOverwriting("the write hook", { base: saved.storedHook, stored: await fetchHook(), wanted: isRemoval ? null : undefined });
      await write(reql`${table}.setWriteHook(${isRemoval ? null : new Query(text)})`);
      if (isRemoval) hook = "";
      saved.hook = isRemoval ? "" : text;
      await catalog.load();
      saved.storedHook = info.write_hook?.query ?? null;
      toasts.say(isRemoval ? "The write hook was removed." : "The write hook is set.");
    });
  }
</script>

<div class="page forms">
  <form class="card" onsubmit={save}>
    <header><h2>Configuration</h2></header>
    <div class="stack body">
      <label class="field"><span>Name</span><input class="input" bind:value={name} required pattern="[A-Za-z0-9_\-]+" spellcheck="false" /></label>
      <label class="field">
        <span>Database</span>
        <select class="input" bind:value={database}>{#each catalog.databases as other (other)}<option>{other}</option>{/each}</select>
      </label>
      <label class="field">
        <span>Durability</span>
        <select class="input" bind:value={durability}>
          <option value="hard">hard: acknowledged when on disk</option>
          <option value="soft">soft: acknowledged when in the log</option>
        </select>
      </label>
      <label class="field">
        <span>Write acknowledgements</span>
        <select class="input" bind:value={acks}><option value="majority">majority</option><option value="single">single</option></select>
      </label>
      {#if !info.view}<label class="check"><input type="checkbox" bind:checked={expires} />Documents expire</label>{/if}
      {#if expires}
        <div class="pair">
          <label class="field"><span>Field with a time</span><input class="input" bind:value={expiryField} required spellcheck="false" placeholder="expires" /></label>
          <label class="field"><span>Seconds after it</span><input class="input" type="number" min="0" bind:value={seconds} placeholder="0" /></label>
        </div>
      {/if}
      {#if !isPlainView(info)}
        <label class="check"><input type="checkbox" bind:checked={isServed} />Serve through GraphQL</label>
        {#if info.graphql && !isServed}<p class="notice warn">The names, types and relations that were set for GraphQL are lost.</p>{/if}
      {/if}
      <dl>
        <div><dt>Primary key</dt><dd><code>{printPrimaryKey(info)}</code></dd></div>
        {#if info.long_keys}<div><dt>Long keys</dt><dd>up to 1,536 bytes instead of 127</dd></div>{/if}
        <div><dt>Id</dt><dd><code>{info.id}</code></dd></div>
      </dl>
      {#each warnings as warning, index (index)}<p class="notice warn" role="alert"><Message text={warning} /></p>{/each}
      <Failure error={saving.error} />
      <div><button class="button primary" type="submit">Save</button></div>
    </div>
  </form>
  {#if !info.view}
    <section class="card">
      <header><h2>Write hook</h2></header>
      <div class="stack body">
        <p class="soft">A function that is called for each write. It returns the document to store, or an error that refuses the write.</p>
        <div class="input area">
          <CodeEditor
            bind:value={hook}
            label="Write hook"
            language="reql"
            placeholder={"(context, before, after) =>\n  after.merge({ modified: context(\"timestamp\") })"}
            extensions={support}
          />
        </div>
        <Failure error={savingHook.error} />
        <div class="row">
          <button class="button primary" type="button" onclick={() => saveHook(hook, "check")}>Save the hook</button>
          {#if savingHook.isConflict}<button class="button danger" type="button" onclick={() => saveHook(isRemovingHook ? "" : hook, "overwrite")}>Overwrite</button>{/if}
          {#if info.write_hook}<button class="button danger" type="button" onclick={() => saveHook("", "check")}>Remove it</button>{/if}
        </div>
      </div>
    </section>
  {/if}
  {#if !info.view && !isPlainView(info)}<ChangeLog {place} {info} />{/if}
</div>

<style>
  .forms {
    max-width: 1100px;
    margin: 0;
  }

  .pair {
    display: grid;
    grid-template-columns: 1fr 1fr;
    gap: var(--space-3);
  }

  dl div {
    display: flex;
    gap: var(--space-3);
  }

  dt {
    min-width: 90px;
    color: var(--ink-soft);
  }

  .area {
    height: 180px;
    padding: 0;
  }
</style>

<script lang="ts">
  import { Compartment } from "@codemirror/state";
  import { EditorView, placeholder } from "@codemirror/view";
  import Code from "@lucide/svelte/icons/code";
  import History from "@lucide/svelte/icons/history";
  import Play from "@lucide/svelte/icons/play";
  import Save from "@lucide/svelte/icons/save";
  import Square from "@lucide/svelte/icons/square";
  import UserRound from "@lucide/svelte/icons/user-round";
  import { onDestroy, untrack } from "svelte";
  import CodeEditor from "../components/CodeEditor.svelte";
  import Confirm from "../components/Confirm.svelte";
  import Menu from "../components/Menu.svelte";
  import CodeDialog from "../connect/CodeDialog.svelte";
  import ConnectDialog from "../connect/ConnectDialog.svelte";
  import type { DriverLanguage } from "../connect/dialects";
  import { graphqlSupport } from "../editor/graphql";
  import { markError, reqlSupport } from "../editor/reql";
  import { sqlSupport } from "../editor/sql";
  import { writtenName } from "../explorer/completion";
  import { enclosingCall } from "../explorer/context";
  import ErrorReport from "../explorer/ErrorReport.svelte";
  import { queryHistory, type HistoryEntry } from "../explorer/history.svelte";
  import { knowledgeOf } from "../explorer/knowledge";
  import { notebook, type Tab } from "../explorer/notebook.svelte";
  import Notes from "../explorer/Notes.svelte";
  import type { Place } from "../explorer/place";
  import { stopUnseen } from "../explorer/remains";
  import Results, { type View } from "../explorer/Results.svelte";
  import SaveQuery from "../explorer/SaveQuery.svelte";
  import StatementList from "../explorer/StatementList.svelte";
  import { excerptAsStatement, statementsOf } from "../explorer/statements";
  import TabBar from "../explorer/TabBar.svelte";
  import { isHarmless, warningOfSql, type Warning } from "../explorer/warning";
  import GraphqlResults from "../graphql/GraphqlResults.svelte";
  import { graphqlChangesOf, graphqlLossesOf } from "../graphql/text";
  import { catalog } from "../lib/catalog.svelte";
  import { isCommand } from "../lib/keys";
  import { router } from "../lib/router.svelte";
  import { session } from "../lib/session.svelte";
  import { recall, remember } from "../lib/storage";
  import { terms } from "../lib/terms.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import AuthInput from "../rules/AuthInput.svelte";
  import SqlResults from "../sql/SqlResults.svelte";
  import { isPlainView } from "../table/declarations";

  terms.load();
  void catalog.load();

  const EDITOR_MIN_PX = 90;
  const RISKS = {
    password: "This text may contain a password, so the browser does not store it. A reload empties the tab.",
    storage: "The browser’s storage is full or disabled, so a reload loses this text.",
  };
  const DRIVER_LANGUAGES: DriverLanguage[] = ["Python", "JavaScript"];

  let view = $state<View>(recall<View>("view", "tree"));
  let notesShown = $state(recall("notes", false));
  let editor_px = $state(recall("editor", 220));
  let saving = $state(false);
  let connecting = $state(false);
  let copyingAs = $state<DriverLanguage | null>(null);
  /** The question whether whole tables may be deleted or changed. */
  let warning = $state.raw<(Warning & { answer: (agrees: boolean) => void }) | null>(null);
  let selection = $state.raw<Place>({ from: 0, to: 0 });
  let helpFor = $state<string | null>(null);
  let editor = $state.raw<EditorView>();

  const tab = $derived(notebook.active);
  const isSql = $derived(tab.language === "SQL");
  const isGraphql = $derived(tab.language === "GraphQL");
  const run = $derived(tab.runs[tab.language]);
  const runAs = $derived(session.actsAsOthers ? notebook.runAs : null);
  /** An earlier result is hidden meanwhile, because it would seem to be what the other user sees. */
  const isRefused = $derived(tab.language !== "ReQL" && Boolean(runAs?.trim()));
  const part = $derived(selection.to > selection.from ? selection : { from: 0, to: tab.text.length });
  const statements = $derived(statementsOf(tab.text, part));
  /** The statement that is chosen in the list of results, or else the one at the cursor. */
  const planned = $derived.by(() => {
    const { steps, shown, text } = tab.run;
    if (steps.length > 1 && text === tab.text) return steps[shown]?.statement;
    return statements.findLast(({ pieces }) => (pieces.at(-1)?.from ?? 0) <= selection.from) ?? statements[0];
  });
  const help = $derived(helpFor && tab.language === "ReQL" ? terms.list.find((term) => writtenName(term) === helpFor) : undefined);

  const languages = {
    ReQL: [reqlSupport(() => knowledgeOf(tab.database)), placeholder('r.table("users").filter({ active: true })')],
    SQL: [sqlSupport(() => tab.database), placeholder("SELECT * FROM users WHERE active")],
    GraphQL: [graphqlSupport(() => tab.database), placeholder("{ users(where: {active: {eq: true}}) { nodes { id } } }")],
  };
  const language = new Compartment();
  const support = [
    language.of([]),
    EditorView.updateListener.of((update) => {
      if (update.docChanged || update.selectionSet) {
        selection = update.state.selection.main;
        helpFor = enclosingCall(update.state.doc.toString(), update.state.selection.main.head);
      }
    }),
  ];

  $effect(() => {
    const table = catalog.tables.find((found) => !isPlainView(found) && session.may("read", { database: found.db, table: found.name }));
    if (table && !session.sees("server_status")) notebook.begin(`r.db(${JSON.stringify(table.db)}).table(${JSON.stringify(table.name)}).limit(10)`);
  });

  // A link can contain a query with its database, and a user to run it as.
  $effect(() => {
    const [text, as] = [router.route.parameters.get("query"), router.route.parameters.get("as")];
    if (router.page !== "explorer" || !(text || as)) return;
    const database = router.route.parameters.get("database") ?? undefined;
    // The state of a tab that was created inside this effect would end with it.
    if (text) queueMicrotask(() => notebook.show(text, database));
    if (as) notebook.runAs = as;
    router.replace({});
  });

  $effect(() => {
    const error = run.error;
    // The position of the error refers to the text that was run.
    if (editor) markError(editor, run.text === tab.text ? error : null);
  });

  // Changing the language hides a run, so it ends.
  $effect(() => {
    const hidden = Object.values(tab.runs).filter((other) => other !== run);
    untrack(() => hidden.forEach((other) => void stopUnseen(other)));
  });

  $effect(() => {
    // The language stays while the text is replaced.
    tab.chosenLanguage = tab.language;
    editor?.dispatch({ effects: language.reconfigure(languages[tab.language]) });
  });

  $effect(() => void remember("view", view));
  $effect(() => void remember("notes", notesShown));
  $effect(() => void remember("editor", editor_px));

  onDestroy(() => warning?.answer(false));

  async function confirm(found: Warning): Promise<boolean> {
    if (isHarmless(found)) return true;
    return new Promise<boolean>((answer) => (warning = { ...found, answer })).finally(() => (warning = null));
  }

  /** How a run has ended, or null if nothing was sent. */
  type Ending = Pick<HistoryEntry, "time_ms" | "rows" | "live" | "unfinished"> | null;

  async function start(extra: { profile?: boolean } = {}): Promise<void> {
    const { database, language: chosen } = tab;
    const text = tab.text.slice(part.from, part.to);
    if (text.trim() === "" || isRefused) return;
    // A second press of the keys would stop a write, and begin it again.
    if (run.isPending && run.text === tab.text) return void toasts.fail("The query is still running. Wait for it, or abort it.");

    const ending = await (chosen === "ReQL" ? runReql(tab, extra.profile || view === "profile") : chosen === "SQL" ? runSql(tab) : runGraphql(tab));
    if (!ending) return;
    queryHistory.note({ text, database, at_ms: Date.now(), ...ending });
    // Any query may have created or dropped tables, if only through a function.
    void catalog.load();
  }

  async function runReql({ run: script, text, database }: Tab, profile: boolean): Promise<Ending> {
    if (statements.length === 0) {
      toasts.fail("There is no query to run. A variable only names a part of one: use it on a further line.");
      return null;
    }
    void stopUnseen(script);
    const last = await script.start({ script: text, statements, options: { db: database, ...(profile && { profile }) }, as: runAs ?? "", confirm });
    if (!last) return null;

    const { time_ms, status, rows, kind, isLost } = last;
    return { time_ms, rows: status === "failed" ? null : rows.length, live: kind === "feed", unfinished: isLost || status === "aborted" };
  }

  async function runSql({ sqlRun, text, database }: Tab): Promise<Ending> {
    const excerpt = excerptAsStatement(text, part);
    if (!(await confirm(await warningOfSql(excerpt.text, database)))) return null;
    void stopUnseen(sqlRun);
    await sqlRun.start(text, excerpt, database);

    const { answer, status, committed } = sqlRun;
    const isRolledBack = status === "failed" && committed.length === 0;
    return { time_ms: answer?.took ?? null, rows: answer?.results.at(-1)?.row_count ?? null, unfinished: status !== "done" && !isRolledBack };
  }

  async function runGraphql({ graphqlRun, text, database }: Tab): Promise<Ending> {
    const excerpt = excerptAsStatement(text, part);
    if (!(await confirm({ deletions: graphqlLossesOf(excerpt.text), changes: graphqlChangesOf(excerpt.text), consequences: [] }))) return null;
    void stopUnseen(graphqlRun);
    await graphqlRun.start(text, excerpt, database);

    const { time_ms, error, count, status, isInDoubt } = graphqlRun;
    return { time_ms, rows: error ? null : count, live: status === "live", unfinished: isInDoubt || status === "aborted" };
  }

  /**
   * Runs the query once for each press, wherever the focus is. The window sees the key before
   * the editor, which would run the query as well.
   */
  function pressedFirst(event: KeyboardEvent): void {
    if (!isCommand(event) || event.key !== "Enter" || document.querySelector("dialog[open]")) return;
    event.preventDefault();
    event.stopPropagation();
    if (!event.repeat) void start();
  }

  /** Whether an Escape is meant for a menu, a list of completions or the text of a search. A held key has closed one of them. */
  function closesSomething({ defaultPrevented, isComposing, repeat, target }: KeyboardEvent): boolean {
    const isSearch = target instanceof HTMLInputElement && target.type === "search" && target.value !== "";
    return defaultPrevented || isComposing || repeat || isSearch || document.querySelector(":popover-open") !== null;
  }

  function pressed(event: KeyboardEvent): void {
    if (document.querySelector("dialog[open]")) return;
    if (event.key === "Escape" && run.active && !closesSomething(event)) run.abort();
    else if (isCommand(event) && event.key === "s") {
      event.preventDefault();
      saving = true;
    } else if (event.altKey && event.code === "KeyT") {
      event.preventDefault();
      notebook.open();
      editor?.focus();
    } else if (event.altKey && event.code === "KeyW") {
      event.preventDefault();
      notebook.close(tab);
    }
  }

  function drag(event: PointerEvent): void {
    const bar = event.currentTarget as HTMLElement;
    const start_px = editor_px - event.clientY;
    bar.setPointerCapture(event.pointerId);
    bar.onpointermove = (moved) => resize(start_px + moved.clientY);
    bar.onpointerup = () => (bar.onpointermove = null);
  }

  function resize(height_px: number): void {
    editor_px = Math.min(Math.max(height_px, EDITOR_MIN_PX), innerHeight - 260);
  }
</script>

<svelte:window onkeydowncapture={pressedFirst} onkeydown={pressed} onfocus={() => catalog.load()} />

<div class="explorer" class:with-notes={notesShown}>
  <h1 class="unseen">Explorer</h1>
  <section class="work" aria-label="Query">
    <TabBar />
    <div class="edit" style:height="{editor_px}px">
      {#key tab}
        <CodeEditor
          bind:value={() => tab.text, (text) => notebook.edit({ text })}
          label="ReQL query"
          language="reql"
          extensions={support}
          autofocus
          onready={(made) => ((editor = made), (selection = made.state.selection.main))}
        />
      {/key}
    </div>
    <div class="bar">
      {#if run.active}
        <button class="button" type="button" onclick={() => run.abort()}><Square />Abort</button>
      {:else}
        <button class="button primary" type="button" title="Ctrl or ⌘ Enter" onclick={() => start()}><Play />Run</button>
      {/if}
      <div class="segments" role="group" aria-label="Language">
        {#each ["ReQL", "SQL", "GraphQL"] as const as name (name)}
          <button type="button" aria-pressed={tab.language === name} onclick={() => (notebook.choose(name), editor?.focus())}>{name}</button>
        {/each}
      </div>
      <label class="row database">
        <span class="soft">in</span>
        <select class="input" bind:value={() => tab.database, (database) => notebook.edit({ database })} onfocus={() => catalog.load()} aria-label="Default database">
          {#if !catalog.databases.includes(tab.database)}<option>{tab.database}</option>{/if}
          {#each catalog.databases as name (name)}<option>{name}</option>{/each}
        </select>
      </label>
      <p class="help">
        {#if help}<code>{help.signature}</code> <span class="soft">{help.doc}</span>{/if}
      </p>
      {#if session.actsAsOthers}
        <button class="button quiet" type="button" title="Run queries as a restricted user" aria-pressed={runAs !== null} onclick={() => (notebook.runAs = runAs === null ? "" : null)}>
          <UserRound /><span>As user</span>
        </button>
      {/if}
      <Menu label="Code" about="for your program">
        {#snippet icon()}<Code />{/snippet}
        {#each isGraphql ? [] : DRIVER_LANGUAGES as name (name)}
          <button type="button" role="menuitem" onclick={() => (copyingAs = name)}>Copy as {name}…</button>
        {/each}
        <button type="button" role="menuitem" onclick={() => (connecting = true)}>Connect a client…</button>
      </Menu>
      <button class="button quiet" type="button" aria-label="Save" title="Ctrl or ⌘ S" onclick={() => (saving = true)}><Save /><span>Save</span></button>
      <button class="button quiet" type="button" aria-label="History" title="History" aria-pressed={notesShown} onclick={() => (notesShown = !notesShown)}>
        <History /><span>History</span>
      </button>
    </div>
    {#if tab.risk}<p class="risk soft">{RISKS[tab.risk]}</p>{/if}
    {#if runAs !== null}
      <form class="as" onsubmit={(event) => (event.preventDefault(), start())}>
        <label class="row"><span class="soft">Run as</span><AuthInput bind:value={() => runAs, (text) => (notebook.runAs = text)} /></label>
        {#if !isRefused}<p class="soft">{runAs.trim() === "" ? `Without a uid, queries run as ${session.user}.` : "Row rules apply, and writes take effect."}</p>{/if}
      </form>
    {/if}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <!-- svelte-ignore a11y_no_noninteractive_element_interactions -->
    <div
      class="splitter"
      role="separator"
      tabindex="0"
      aria-label="Height of the editor"
      aria-orientation="horizontal"
      aria-valuenow={editor_px}
      aria-valuemin={EDITOR_MIN_PX}
      aria-valuemax={2000}
      onpointerdown={drag}
      onkeydown={(event) => {
        if (event.key === "ArrowDown") resize(editor_px + 20);
        if (event.key === "ArrowUp") resize(editor_px - 20);
      }}
    ></div>
    {#if isRefused}
      <ErrorReport error={{ kind: "Run as", message: `Only ReQL can run as another user. Switch off “As user” to run ${tab.language} as ${session.user}.` }} text="" />
    {:else if isSql}
      {#key tab}<SqlResults run={tab.sqlRun} />{/key}
    {:else if isGraphql}
      {#key tab}<GraphqlResults run={tab.graphqlRun} />{/key}
    {:else}
      <StatementList script={tab.run} />
      <Results run={tab.run.run} located={tab.run} bind:view query={planned?.text ?? tab.text} database={tab.database} onprofile={() => start({ profile: true })} />
    {/if}
  </section>
  {#if notesShown}<Notes onclose={() => (notesShown = false)} />{/if}
</div>
{#if connecting}<ConnectDialog database={tab.database} onclose={() => (connecting = false)} />{/if}
{#if copyingAs}<CodeDialog language={copyingAs} queries={isSql ? tab.text.slice(part.from, part.to).trim() : statements.map(({ text }) => text)} database={tab.database} onclose={() => (copyingAs = null)} />{/if}
{#if warning}
  {@const verb = warning.deletions.length > 0 ? "Delete" : "Change"}
  <Confirm title="{verb} a whole table?" action="Run and {verb.toLowerCase()}" onconfirm={async () => warning?.answer(true)} onclose={() => warning?.answer(false)}>
    <div class="stack">
      {#each [...warning.deletions, ...warning.changes] as loss, at (at)}<p class="notice warn" class:code={isSql}>{loss}</p>{/each}
      {#each warning.consequences as consequence (consequence)}<p>{consequence}</p>{/each}
      <p>This cannot be undone. Nothing has run yet.</p>
    </div>
  </Confirm>
{/if}
{#if saving}<SaveQuery text={tab.text} database={tab.database} onclose={() => (saving = false)} />{/if}

<style>
  .explorer {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    height: 100%;
  }

  .explorer.with-notes {
    grid-template-columns: minmax(0, 1fr) minmax(260px, 22vw);
  }

  .work {
    display: flex;
    flex-direction: column;
    min-width: 0;
    min-height: 0;
    background: var(--surface);
  }

  .edit {
    flex: none;
    min-height: 90px;
  }

  .bar {
    display: flex;
    align-items: center;
    gap: var(--space-2);
    padding: var(--space-2) var(--space-3);
    border-top: 1px solid var(--line);
  }

  .risk {
    padding: 0 var(--space-3) var(--space-2);
    font-size: var(--text-small);
  }

  .as {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-1) var(--space-3);
    padding: 0 var(--space-3) var(--space-2);
  }

  .as label {
    flex: 0 1 520px;
    white-space: nowrap;
  }

  .database {
    gap: 6px;
  }

  .database select {
    max-width: 160px;
  }

  .help {
    flex: 1;
    min-width: 0;
    padding: 0 var(--space-2);
    overflow: hidden;
    font-size: var(--text-small);
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .splitter {
    flex: none;
    height: 5px;
    margin-bottom: -5px;
    z-index: 1;
    border-top: 1px solid var(--line);
    cursor: row-resize;
    touch-action: none;
  }

  .splitter:hover,
  .splitter:focus-visible {
    border-top-color: var(--accent);
  }

  @media (width < 900px) {
    .explorer.with-notes {
      grid-template-rows: minmax(0, 1fr) 40%;
      grid-template-columns: minmax(0, 1fr);
    }

    .help {
      visibility: hidden;
    }
  }

  @media (width >= 600px) {
    .bar {
      flex-wrap: wrap;
    }
  }

  @media (width < 600px) {
    /* The first word of a query selects its language, too. */
    .segments {
      display: none;
    }
  }

  @media (width < 480px) {
    .help {
      margin-right: calc(-1 * var(--space-1));
      padding: 0;
    }

    .bar {
      gap: var(--space-1) 2px;
      padding-inline: var(--space-2);
    }

    /* The name of the database needs the room. */
    .database span,
    .bar :global(.button.primary svg) {
      display: none;
    }

    .database select {
      padding-inline: 4px 0;
    }

    .bar :global(.button.quiet) {
      flex-direction: column;
      gap: 1px;
      height: 38px;
      padding: 0 4px;
      font-size: 0.6875rem;
      line-height: 1.2;
    }
  }
</style>

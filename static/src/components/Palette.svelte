<script lang="ts">
  import Database from "@lucide/svelte/icons/database";
  import History from "@lucide/svelte/icons/history";
  import Plug from "@lucide/svelte/icons/plug";
  import Save from "@lucide/svelte/icons/save";
  import ScrollText from "@lucide/svelte/icons/scroll-text";
  import Timer from "@lucide/svelte/icons/timer";
  import Zap from "@lucide/svelte/icons/zap";
  import type { Component } from "svelte";
  import { queryHistory } from "../explorer/history.svelte";
  import { notebook, titleOf } from "../explorer/notebook.svelte";
  import { saved } from "../explorer/saved.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { router } from "../lib/router.svelte";
  import { find } from "../lib/search";
  import { session } from "../lib/session.svelte";
  import { theme } from "../lib/theme.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import Dialog from "./Dialog.svelte";

  interface Entry {
    page: string;
    label: string;
    icon: Component;
  }

  let { pages, onclose }: { pages: Entry[]; onclose: () => void } = $props();

  interface Command {
    id: string;
    label: string;
    /** The kind of the result. */
    kind: string;
    icon: Component;
    run: () => void;
  }

  const SHOWN_MAX = 50;
  const HISTORY_SHOWN = 100;

  let typed = $state("");
  let at = $state(0);

  void catalog.load();

  function show(query: { text: string; database?: string | null }): void {
    notebook.reopen(query);
    router.go(["explorer"]);
  }

  const commands = $derived.by((): Command[] => [
    ...pages.map(({ page, label, icon }) => ({ id: `page ${page}`, label, kind: "Page", icon, run: () => router.go([page]) })),
    ...catalog.tables.flatMap(({ db, name }) => [
      { id: `table ${db}.${name}`, label: `${db}.${name}`, kind: "Table", icon: Database, run: () => router.go(["tables", db, name]) },
    ]),
    ...(session.sees("slow_queries") ? [{ id: "slow queries", label: "Slow queries", kind: "Page", icon: Timer, run: () => router.go(["jobs", "slow"]) }] : []),
    ...(session.sees("connections") ? [{ id: "connections", label: "Connections", kind: "Page", icon: Plug, run: () => router.go(["jobs", "connections"]) }] : []),
    ...(session.sees("audit_log") ? [{ id: "audit log", label: "Audit log", kind: "Page", icon: ScrollText, run: () => router.go(["logs", "audit"]) }] : []),
    { id: "new query", label: "New query", kind: "Action", icon: Zap, run: () => (notebook.open(), router.go(["explorer"])) },
    ...(["light", "dark", "system"] as const).map((choice) => ({ id: `theme ${choice}`, label: `Theme: ${choice}`, kind: "Action", icon: Zap, run: () => theme.choose(choice) })),
    ...(session.closable ? [{ id: "log out", label: "Log out", kind: "Action", icon: Zap, run: () => void session.logout().catch((error) => toasts.fail(error)) }] : []),
    ...saved.list.map((query) => ({ id: `saved ${JSON.stringify([query.owner, query.name])}`, label: query.name, kind: "Saved query", icon: Save, run: () => show(query) })),
    ...catalog.tables.map(({ db, name }) => ({ id: `query ${db}.${name}`, label: `Query ${db}.${name}`, kind: "Explorer", icon: Zap, run: () => show({ text: `r.db(${JSON.stringify(db)}).table(${JSON.stringify(name)})`, database: db }) })),
    ...queryHistory.entries.slice(0, HISTORY_SHOWN).map((entry, position) => ({ id: `history ${position}`, label: titleOf(entry.text), kind: "History", icon: History, run: () => show(entry) })),
  ]);
  const found = $derived(find(commands, typed, ({ label, kind }) => `${label} ${kind}`).slice(0, SHOWN_MAX));

  function choose(command: Command | undefined): void {
    if (!command) return;
    onclose();
    command.run();
  }

  function pressed(event: KeyboardEvent): void {
    const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
    if (event.key === "Enter") choose(found[at]);
    else if (step === 0) return;
    else at = (at + step + found.length) % Math.max(found.length, 1);
    event.preventDefault();
    document.getElementById(`command-${at}`)?.scrollIntoView({ block: "nearest" });
  }
</script>

<Dialog title="Go to" {onclose}>
  <!-- svelte-ignore a11y_autofocus -->
  <input
    class="input"
    type="text"
    role="combobox"
    aria-label="Find a page, a table, a query or an action"
    aria-expanded="true"
    aria-controls="commands"
    aria-activedescendant={found.length > 0 ? `command-${at}` : undefined}
    placeholder="A page, a table, a query, an action"
    autocomplete="off"
    spellcheck="false"
    autofocus
    bind:value={typed}
    oninput={() => (at = 0)}
    onkeydown={pressed}
  />
  {#if !catalog.loaded || !saved.loaded}
    {@const failure = catalog.failure ?? saved.failure}
    <p class="soft none" role="status">{failure ? `Tables or saved queries are missing. ${failure}` : "Loading tables and saved queries…"}</p>
  {:else if found.length === 0}<p class="soft none" role="status">Nothing matches “{typed}”.</p>{/if}
  <ul id="commands" role="listbox" aria-label="Found" hidden={found.length === 0}>
    {#each found as command, index (command.id)}
      <!-- svelte-ignore a11y_click_events_have_key_events -->
      <li id="command-{index}" role="option" aria-selected={at === index} onclick={() => choose(command)}>
        <command.icon /><span class="label">{command.label}</span><span class="kind">{command.kind}</span>
      </li>
    {/each}
  </ul>
</Dialog>

<style>
  .input {
    height: 38px;
    font-size: var(--text-large);
  }

  ul {
    height: min(360px, 50dvh);
    margin-top: var(--space-2);
    overflow-y: auto;
  }

  li {
    display: flex;
    align-items: center;
    gap: 10px;
    padding: 7px 10px;
    border-radius: var(--radius);
    cursor: pointer;
  }

  li:hover {
    background: var(--surface-hover);
  }

  li[aria-selected="true"] {
    background: var(--surface-selected);
  }

  li :global(svg) {
    flex: none;
    width: 15px;
    height: 15px;
    color: var(--ink-soft);
  }

  .label {
    flex: 1;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .kind {
    color: var(--ink-soft);
    font-size: var(--text-small);
  }

  .none {
    padding: var(--space-4) 0;
  }
</style>

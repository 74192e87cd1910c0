<script lang="ts">
  import Activity from "@lucide/svelte/icons/activity";
  import Archive from "@lucide/svelte/icons/archive";
  import BookOpen from "@lucide/svelte/icons/book-open";
  import Database from "@lucide/svelte/icons/database";
  import FileCode from "@lucide/svelte/icons/file-code";
  import Gauge from "@lucide/svelte/icons/gauge";
  import KeyRound from "@lucide/svelte/icons/key-round";
  import ListTree from "@lucide/svelte/icons/list-tree";
  import LogOut from "@lucide/svelte/icons/log-out";
  import Monitor from "@lucide/svelte/icons/monitor";
  import Moon from "@lucide/svelte/icons/moon";
  import Puzzle from "@lucide/svelte/icons/puzzle";
  import ScrollText from "@lucide/svelte/icons/scroll-text";
  import Settings from "@lucide/svelte/icons/settings";
  import Sun from "@lucide/svelte/icons/sun";
  import Terminal from "@lucide/svelte/icons/terminal";
  import Users from "@lucide/svelte/icons/users";
  import Keyboard from "@lucide/svelte/icons/keyboard";
  import Search from "@lucide/svelte/icons/search";
  import type { Component, Snippet } from "svelte";
  import { COMMAND_KEY, isCommand, isTyping } from "../lib/keys";
  import { router } from "../lib/router.svelte";
  import { session } from "../lib/session.svelte";
  import { theme } from "../lib/theme.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { manualAddress } from "../manual/address";
  import { partAbout } from "../manual/parts";
  import Logo from "./Logo.svelte";
  import Palette from "./Palette.svelte";
  import Shortcuts from "./Shortcuts.svelte";
  import TableLinks from "./TableLinks.svelte";

  let { name, children }: { name: string; children: Snippet } = $props();

  interface Entry {
    page: string;
    label: string;
    icon: Component;
    key: string;
    /** Whether the user may use the page. Otherwise, it is hidden. */
    shown?: () => boolean;
  }

  const ALL: Entry[] = [
    { page: "dashboard", label: "Dashboard", icon: Gauge, key: "d" },
    { page: "explorer", label: "Explorer", icon: Terminal, key: "e" },
    { page: "tables", label: "Tables", icon: Database, key: "t" },
    { page: "schema", label: "Schema", icon: FileCode, key: "c", shown: () => session.isAdmin },
    { page: "trees", label: "Trees", icon: ListTree, key: "r", shown: () => session.seesTrees },
    { page: "users", label: "Users", icon: Users, key: "u", shown: () => session.sees("users", "permissions") },
    { page: "auth", label: "Auth", icon: KeyRound, key: "a", shown: () => session.managesAccounts },
    { page: "plugins", label: "Plugins", icon: Puzzle, key: "p", shown: () => session.sees("plugins") },
    { page: "jobs", label: "Jobs", icon: Activity, key: "j", shown: () => session.sees("jobs") },
    { page: "backups", label: "Backups", icon: Archive, key: "b", shown: () => session.isAdmin },
    { page: "logs", label: "Logs", icon: ScrollText, key: "l", shown: () => session.sees("logs") },
    { page: "settings", label: "Settings", icon: Settings, key: "s" },
    { page: "manual", label: "Manual", icon: BookOpen, key: "m" },
  ];
  const entries = $derived(ALL.filter(({ shown }) => shown?.() ?? true));
  /** How long to wait for the second key after `g`. */
  const LEAD_MS = 1200;

  const THEME_LABELS = { system: "Theme of the system", light: "Light theme", dark: "Dark theme" };
  const ThemeIcon = $derived(theme.choice === "system" ? Monitor : theme.choice === "light" ? Sun : Moon);

  const [, database, table, tab] = $derived(router.route.path);

  let helping = $state(false);
  let searching = $state(false);
  let ledAt = 0;

  $effect(() => {
    document.title = `${ALL.find(({ page }) => page === name)?.label ?? ""} · ${session.server.name || "PhotonDB"}`;
  });

  /** The manual opens at its part about the current page. */
  function addressOf({ page }: Entry): string {
    return page === "manual" ? manualAddress(partAbout([name, ...router.route.path.slice(1)])) : `#/${page}`;
  }

  function pressed(event: KeyboardEvent): void {
    if (document.querySelector("dialog[open]")) return;
    if (isCommand(event) && event.key === "k") {
      event.preventDefault();
      searching = true;
      return;
    }
    if (isTyping(event) || isCommand(event) || event.altKey) return;
    const now = performance.now();
    const entry = entries.find(({ key }) => key === event.key);
    if (now - ledAt < LEAD_MS && entry) {
      event.preventDefault();
      location.hash = addressOf(entry);
    } else if (event.key === "?") helping = true;
    ledAt = event.key === "g" ? now : 0;
  }

  async function logout(): Promise<void> {
    try {
      await session.logout();
    } catch (error) {
      toasts.fail(error);
    }
  }
</script>

<svelte:window onkeydown={pressed} />

<div class="shell">
  <a class="skip" href="#main" onclick={(event) => (event.preventDefault(), document.getElementById("main")?.focus())}>
    Skip to content
  </a>
  <aside>
    <a class="brand" href="#/dashboard" aria-label="PhotonDB, dashboard"><Logo /><strong>PhotonDB</strong></a>
    <button class="search" type="button" title="Go to a page, a table or a query ({COMMAND_KEY} K)" onclick={() => (searching = true)}>
      <Search /><span>Go to</span><kbd>{COMMAND_KEY} K</kbd>
    </button>
    <nav aria-label="Pages">
      {#each entries as entry (entry.page)}
        <a href={addressOf(entry)} aria-current={name === entry.page ? "page" : undefined} title="{entry.label} (g {entry.key})">
          <entry.icon /><span>{entry.label}</span>
        </a>
      {/each}
    </nav>
    {#if name === "tables" && database !== undefined && table !== undefined}<TableLinks {database} {table} {tab} />{/if}
    <div class="foot">
      <p class="who" title="{session.server.name}, version {session.server.version}">
        <span class="server">{session.server.name}</span>
        <span class="faint">{session.user}</span>
      </p>
      <div class="row tools">
        <button
          class="button quiet icon"
          type="button"
          aria-label="{THEME_LABELS[theme.choice]}; turn"
          title={THEME_LABELS[theme.choice]}
          onclick={() => theme.turn()}><ThemeIcon /></button
        >
        <button class="button quiet icon" type="button" aria-label="Keyboard shortcuts" title="Keyboard shortcuts (?)" onclick={() => (helping = true)}>
          <Keyboard />
        </button>
        {#if session.closable}
          <button class="button quiet icon" type="button" aria-label="Log out" title="Log out" onclick={logout}><LogOut /></button>
        {/if}
      </div>
    </div>
  </aside>
  <main id="main" tabindex="-1">{@render children()}</main>
</div>
{#if searching}<Palette pages={entries} onclose={() => (searching = false)} />{/if}
{#if helping}<Shortcuts pages={entries} onclose={() => (helping = false)} />{/if}

<style>
  .shell {
    display: grid;
    grid-template-columns: var(--sidebar-width) minmax(0, 1fr);
    height: 100%;
  }

  .skip {
    position: fixed;
    top: -60px;
    left: var(--space-2);
    z-index: 60;
    padding: var(--space-2) var(--space-3);
    border-radius: var(--radius);
    background: var(--accent);
    color: var(--on-accent);
  }

  .skip:focus {
    top: var(--space-2);
  }

  aside {
    display: flex;
    flex-direction: column;
    padding: var(--space-3);
    border-right: 1px solid var(--line);
    background: var(--surface-sunken);
    overflow-y: auto;
  }

  .brand {
    display: flex;
    align-items: center;
    gap: 10px;
    padding: var(--space-1) var(--space-2) var(--space-4);
    color: var(--ink);
    font-size: var(--text-large);
    letter-spacing: -0.012em;
  }

  .brand:hover {
    text-decoration: none;
  }

  .search {
    display: flex;
    align-items: center;
    gap: 8px;
    height: 32px;
    margin-bottom: var(--space-3);
    padding: 0 var(--space-2);
    border: 1px solid var(--line-strong);
    border-radius: var(--radius);
    background: var(--surface);
    color: var(--ink-soft);
    cursor: pointer;
  }

  .search:hover {
    color: var(--ink);
  }

  .search span {
    flex: 1;
    text-align: left;
  }

  .search :global(svg) {
    flex: none;
    width: 15px;
    height: 15px;
  }

  nav {
    display: flex;
    flex: 1;
    flex-direction: column;
    gap: 2px;
  }

  nav a {
    display: flex;
    align-items: center;
    gap: 10px;
    height: 32px;
    padding: 0 var(--space-2);
    border-radius: var(--radius);
    color: var(--ink-soft);
    font-weight: 500;
  }

  nav a :global(svg) {
    flex: none;
    width: 16px;
    height: 16px;
  }

  nav a:hover {
    background: var(--surface-hover);
    color: var(--ink);
    text-decoration: none;
  }

  nav a[aria-current] {
    background: var(--surface-selected);
    color: var(--accent-ink);
  }

  .foot {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    justify-content: space-between;
    gap: var(--space-2);
    padding: var(--space-2) 0 0 var(--space-2);
  }

  .who {
    display: flex;
    flex-direction: column;
    min-width: 0;
    font-size: var(--text-small);
    line-height: 1.4;
  }

  .server {
    overflow: hidden;
    font-weight: 500;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .tools {
    gap: 0;
    margin-left: -7px;
  }

  main {
    min-width: 0;
    height: 100%;
    overflow: auto;
    outline: none;
  }

  /* A narrow window has room for icons with small labels below them. */
  @media (width < 1040px) {
    .shell {
      grid-template-columns: 76px minmax(0, 1fr);
    }

    aside {
      align-items: center;
      padding-inline: var(--space-1);
    }

    .brand strong,
    .search span,
    .search kbd,
    .who {
      display: none;
    }

    .brand {
      padding: var(--space-1) 0 var(--space-3);
    }

    nav a {
      flex-direction: column;
      gap: 2px;
      justify-content: center;
      width: 66px;
      height: 46px;
      padding: 0;
      font-size: 0.6875rem;
    }

    .foot {
      padding: 0;
    }

    .tools {
      flex-direction: column;
      margin: 0;
    }
  }

  /* On a phone, the pages are two rows at the bottom. */
  @media (width < 760px) {
    .shell {
      grid-template-rows: minmax(0, 1fr) auto;
      grid-template-columns: minmax(0, 1fr);
    }

    main {
      grid-row: 1;
    }

    aside {
      padding: 2px;
      border-top: 1px solid var(--line);
      border-right: 0;
      overflow: visible;
    }

    .brand,
    .search,
    .foot {
      display: none;
    }

    nav {
      display: grid;
      grid-template-columns: repeat(20, 1fr);
      width: 100%;
    }

    nav a {
      flex-direction: row;
      grid-column: span 5;
      gap: 5px;
      width: auto;
      height: 36px;
    }

    nav:has(a:nth-child(9)) a:nth-child(n + 5) {
      grid-column: span 4;
    }

    /* The longest label takes its room from the shortest. */
    nav:has(a:nth-child(10)) a:nth-child(n + 2) {
      grid-column: span 4;
    }

    nav:has(a:nth-child(10)) a:nth-child(4) {
      grid-column: span 3;
    }

    nav a :global(svg) {
      width: 14px;
      height: 14px;
    }

    /* Eleven or more entries fit into two rows only without their icons. */
    aside nav:has(a:nth-child(11)) {
      grid-template-columns: repeat(6, auto);
    }

    aside nav:has(a:nth-child(13)) {
      grid-template-columns: repeat(7, auto);
    }

    aside nav:has(a:nth-child(11)) a:nth-child(n) {
      grid-column: auto;
    }

    nav:has(a:nth-child(11)) a :global(svg) {
      display: none;
    }
  }
</style>

<script lang="ts">
  import ChevronLeft from "@lucide/svelte/icons/chevron-left";
  import ChevronRight from "@lucide/svelte/icons/chevron-right";
  import Terminal from "@lucide/svelte/icons/terminal";
  import { messageOf, run } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import type { Document } from "../api/types";
  import Loading from "../components/Loading.svelte";
  import Message from "../components/Message.svelte";
  import Design from "../design/Design.svelte";
  import { diagramAddress } from "../diagram/address";
  import { filtered, sorted } from "../grid/queries";
  import { GridSettings } from "../grid/settings.svelte";
  import { catalog, isDesignable } from "../lib/catalog.svelte";
  import { formatCount } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { href } from "../lib/route";
  import { session } from "../lib/session.svelte";
  import { hasGeometry } from "../map/shapes";
  import Rules from "../rules/Rules.svelte";
  import { selectAll } from "../sql/text";
  import PlainView from "../views/PlainView.svelte";
  import ViewNotice from "../views/ViewNotice.svelte";
  import Views from "../views/Views.svelte";
  import Api from "./Api.svelte";
  import Changes from "./Changes.svelte";
  import ColdStatus from "./ColdStatus.svelte";
  import { isPlainView } from "./declarations";
  import Documents from "./Documents.svelte";
  import { editing } from "./editing.svelte";
  import Indexes from "./Indexes.svelte";
  import Places from "./Places.svelte";
  import Schema from "./Schema.svelte";
  import Search from "./Search.svelte";
  import Series from "./Series.svelte";
  import Shards from "./Shards.svelte";
  import TableSettings from "./TableSettings.svelte";
  import type { IndexStatus } from "./indexes";
  import { seriesFields } from "./series";
  import { isDistributed } from "./shards";

  let { database, table, tab: wanted }: { database: string; table: string; tab: string } = $props();

  /** The tabs of a table with the permission that each needs. */
  const TABS = [
    ["documents", "Documents", "read"],
    ["search", "Search", "read"],
    ["schema", "Schema", "read"],
    ["design", "Design", "config"],
    ["series", "Series", "read"],
    ["map", "Map", "read"],
    ["indexes", "Indexes", null],
    ["views", "Views", "config"],
    ["rules", "Rules", "config"],
    ["shards", "Shards", null],
    ["changes", "Live changes", "read"],
    ["api", "API", null],
    ["settings", "Settings", "config"],
  ] as const;
  /** The others need ReQL, which cannot read a plain view. */
  const VIEW_TABS = new Set(["documents", "rules", "settings"]);
  const PERIOD_MS = 3000;
  /** Number of documents that decide which tabs are useful. */
  const SAMPLE_ROWS = 50;

  // svelte-ignore state_referenced_locally
  const place = { database, table };
  const settings = new GridSettings(place);
  const info = $derived(catalog.find(database, table));
  const isView = $derived(info !== undefined && isPlainView(info));
  const known = $derived(TABS.filter(([name]) => !isView || VIEW_TABS.has(name)));
  /** The documents are also shown for a link with an unknown tab. */
  const tab = $derived(known.some(([name]) => name === wanted) ? wanted : "documents");
  /** Whether the names have been reloaded since this page was opened. */
  let looked = $state(false);
  const count = new Poll(async () => (info && !isView && session.may("read", place) ? await run<number>(reql`${tableQuery(place.database, place.table)}.count()`) : undefined), PERIOD_MS);
  /** The count of the grid, with which the heading must agree. */
  let listed = $state<number>();
  const total = $derived(listed ?? count.value);
  // The table may also be dropped while its page is open.
  $effect(() => {
    if (info) looked = true;
  });
  // The table may have been created in the meantime.
  if (!catalog.find(place.database, place.table)) void look();

  async function look(): Promise<void> {
    await catalog.load();
    looked = true;
    // The pending request may have begun before the table was known.
    await count.refresh();
    if (count.value === undefined) await count.refresh();
  }

  const tabs = $derived(known.filter(([name, , right]) => (right === null || session.may(right, place)) && (useful[name] !== false || tab === name)));
  const allowed = $derived(tabs.some(([name]) => name === tab));

  // Some tabs are only shown for tables with places, with times and numbers, with a text index, or with several shards or servers.
  // The sample and the indexes are null until they are loaded.
  let sample = $state.raw<Document[] | null>(null);
  let indexes = $state.raw<IndexStatus[] | null>(null);
  let sampleFailure = $state<string | null>(null);
  let indexFailure = $state<string | null>(null);
  let distributed = $state(false);
  const useful: Record<string, boolean> = $derived({
    map: hasGeometry(sample ?? []),
    series: seriesFields(sample ?? []).numbers.length > 0,
    search: indexes?.some(({ kind }) => kind === "text") ?? false,
    shards: distributed,
    design: info !== undefined && isDesignable(info),
  });
  const id = $derived(info?.id);
  const names = $derived(info?.indexes.join("\n"));
  const isEmpty = $derived((total ?? 0) === 0);
  $effect(() => {
    // Also after edits, and when the first documents arrive.
    void [editing.version, isEmpty];
    if (!id || isView || !session.may("read", place)) return;
    run<Document[]>(reql`${tableQuery(place.database, place.table)}.limit(${SAMPLE_ROWS})`).then(
      (rows) => ([sample, sampleFailure] = [rows, null]),
      (error: unknown) => (sampleFailure = messageOf(error)),
    );
  });
  $effect(() => {
    if (!id) return;
    isDistributed(place).then(
      (found) => (distributed = found),
      () => (distributed = false),
    );
  });
  let rounds = $state(0);
  $effect(() => {
    void rounds;
    if (!id || names === undefined || !session.may("read", place)) return;
    let timer: ReturnType<typeof setTimeout> | undefined;
    run<IndexStatus[]>(reql`${tableQuery(place.database, place.table)}.indexStatus()`).then(
      (found) => {
        [indexes, indexFailure] = [found, null];
        if (found.some(({ ready, error }) => !ready && error === undefined)) timer = setTimeout(() => (rounds += 1), PERIOD_MS);
      },
      (error: unknown) => {
        indexFailure = messageOf(error);
        timer = setTimeout(() => (rounds += 1), PERIOD_MS);
      },
    );
    return () => clearTimeout(timer);
  });

  const matches = $derived(filtered(tableQuery(database, table), settings.filter, catalog.declarations(place)));
  const query = $derived(isView ? selectAll(database, table) : (info && settings.sort.length > 0 ? sorted(matches, settings.sort, info) : matches).text);

  // In a narrow window, not all tabs are visible.
  let bar: HTMLElement | undefined = $state();
  $effect(() => {
    if (tab && tabs.length > 0) bar?.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" });
    findHiddenTabs();
  });

  let hasTabsBefore = $state(false);
  let hasTabsAfter = $state(false);

  function findHiddenTabs(): void {
    if (!bar) return;
    hasTabsBefore = bar.scrollLeft > 1;
    hasTabsAfter = bar.scrollLeft + bar.clientWidth < bar.scrollWidth - 1;
  }

  function scrollTabs(direction: -1 | 1): void {
    bar?.scrollBy({ left: (direction * bar.clientWidth) / 2, behavior: "smooth" });
  }
</script>

<svelte:window onresize={findHiddenTabs} />

{#snippet pending(failure: string | null)}
  {#if failure}<div class="page"><p class="notice" role="alert"><Message text={failure} /></p></div>{:else}<Loading />{/if}
{/snippet}

<div class="frame">
  <header>
    <div class="title">
      <nav aria-label="Place" class="row">
        <a href="#/tables">Tables</a><ChevronRight /><a href={diagramAddress(database, table)} title="Diagram of {database}">{database}</a><ChevronRight />
      </nav>
      <h1>{table}</h1>
      {#if isView}<span class="tag accent">SQL view</span>{/if}
      {#if total !== undefined}<span class="tag figures">{formatCount(total)}</span>{/if}
      <span class="spacer"></span>
      <a class="button" href={href(["explorer"], { query })}><Terminal />Open as query</a>
    </div>
    {#if info?.view}<ViewNotice {place} source={info.view.source} query={info.view.query} />{/if}
    {#if isView}
      <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
      <p class="definition soft" tabindex="0" role="group" aria-label="Query of the view">Only SQL can read this view: <code>{info?.sql?.view?.query}</code></p>
    {/if}
    {#if info?.cold && session.sees("cold_status")}<ColdStatus id={info.id} />{/if}
    <div class="bar">
      <nav class="tabs" aria-label="Parts of the table" bind:this={bar} onscroll={findHiddenTabs}>
        {#each tabs as [name, label] (name)}
          <a href={href(["tables", database, table, name], settings.parameters())} aria-current={tab === name ? "page" : undefined}>{isView && name === "documents" ? "Rows" : label}</a>
        {/each}
      </nav>
      {#if hasTabsBefore}<button class="more before" type="button" tabindex="-1" aria-label="Earlier tabs" onclick={() => scrollTabs(-1)}><ChevronLeft size={16} /></button>{/if}
      {#if hasTabsAfter}<button class="more after" type="button" tabindex="-1" aria-label="Further tabs" onclick={() => scrollTabs(1)}><ChevronRight size={16} /></button>{/if}
    </div>
  </header>
  <div class="content">
    {#if info}
      {#if !allowed}
        <div class="page"><p class="notice info">User {session.user} may not {TABS.some(([name, , right]) => name === tab && right === "config") ? "configure" : "read"} this table.</p></div>
      {:else if tab === "search"}
        {#if indexes}<Search {place} {info} {indexes} />{:else}{@render pending(indexFailure)}{/if}
      {:else if tab === "schema"}<Schema {place} {info} {settings} />
      {:else if tab === "design"}<Design {place} {info} {settings} />
      {:else if tab === "series"}
        {#if sample && indexes && count.value !== undefined}<Series {place} {sample} {indexes} count={count.value} />
        {:else}{@render pending(sampleFailure ?? indexFailure ?? count.failure)}{/if}
      {:else if tab === "map"}<Places {place} {info} {settings} />
      {:else if tab === "indexes"}<Indexes {place} {info} />
      {:else if tab === "views"}<Views {place} {info} sample={sampleFailure || !session.may("read", place) ? [] : sample} />
      {:else if tab === "rules"}<Rules {place} />
      {:else if tab === "shards"}<Shards {place} />
      {:else if tab === "changes"}<Changes {place} {info} />
      {:else if tab === "api"}<Api {info} sample={sample ?? []} />
      {:else if tab === "settings"}<TableSettings {place} {info} />
      {:else if isView}<PlainView {query} {database} />
      {:else}
        {#key info.primary_key}<Documents {place} {info} {settings} sample={sample ?? []} indexes={indexes ?? []} oncount={(counted) => (listed = counted)} />{/key}
      {/if}
    {:else if looked && !catalog.failure}
      <div class="page"><p class="notice info">There is no table “{table}” in the database “{database}”.<a href="#/tables">All tables</a></p></div>
    {:else}
      {@render pending(catalog.failure)}
    {/if}
  </div>
</div>

<style>
  .frame {
    display: flex;
    flex-direction: column;
    height: 100%;
  }

  header {
    padding: var(--space-3) var(--space-4) 0;
    border-bottom: 1px solid var(--line);
    background: var(--surface);
  }

  .title {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-1) var(--space-2);
  }

  @media (width < 760px) {
    .title nav {
      flex-basis: 100%;
    }
  }

  .title nav {
    gap: var(--space-1);
  }

  .title nav :global(svg) {
    width: 14px;
    height: 14px;
    color: var(--ink-faint);
  }

  .definition {
    max-height: 4.6em;
    margin-top: var(--space-1);
    overflow-y: auto;
    overflow-wrap: anywhere;
  }

  .bar {
    position: relative;
  }

  /* The arrows lie in the margins of the header, and cover little of the tabs. */
  .more {
    position: absolute;
    inset-block: 0 2px;
    display: grid;
    place-items: center;
    width: 28px;
    padding: 0;
    border: 0;
    background: var(--surface);
    box-shadow: 0 0 6px 2px var(--surface);
    color: var(--ink-soft);
    cursor: pointer;
  }

  .before {
    left: calc(-1 * var(--space-4));
  }

  .after {
    right: calc(-1 * var(--space-4));
  }

  .tabs {
    display: flex;
    gap: var(--space-4);
    margin-top: var(--space-1);
    overflow-x: auto;
  }

  .tabs a {
    padding: var(--space-2) 0;
    border-bottom: 2px solid transparent;
    color: var(--ink-soft);
    font-weight: 500;
    white-space: nowrap;
  }

  .tabs a:focus-visible {
    outline-offset: -2px;
  }

  .tabs a:hover {
    color: var(--ink);
    text-decoration: none;
  }

  .tabs a[aria-current] {
    border-color: var(--accent);
    color: var(--ink);
  }

  .content {
    flex: 1;
    min-height: 0;
    overflow: auto;
  }
</style>

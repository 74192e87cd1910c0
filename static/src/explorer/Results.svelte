<script module lang="ts">
  export type View = "tree" | "table" | "raw" | "profile" | "plan" | "chart" | "map";
</script>

<script lang="ts">
  import Pause from "@lucide/svelte/icons/pause";
  import Play from "@lucide/svelte/icons/play";
  import { untrack } from "svelte";
  import type { ErrorBody, Json } from "../api/types";
  import ChartView from "../chart/ChartView.svelte";
  import LiveChart from "../chart/LiveChart.svelte";
  import CodeEditor from "../components/CodeEditor.svelte";
  import Dialog from "../components/Dialog.svelte";
  import ExportMenu from "../components/ExportMenu.svelte";
  import Grid from "../components/Grid.svelte";
  import Loading from "../components/Loading.svelte";
  import Tree from "../components/Tree.svelte";
  import { rankColumns } from "../grid/layout";
  import { formatCount, formatMilliseconds, plural } from "../lib/format";
  import { groupedData, tableOfGroups } from "../lib/groups";
  import { printNotation } from "../lib/notation";
  import { columnsOf, isDocument } from "../lib/values";
  import MapView from "../map/MapView.svelte";
  import { hasGeometry } from "../map/shapes";
  import Decisions from "../rules/Decisions.svelte";
  import SaveAsView from "../views/SaveAsView.svelte";
  import Coverage from "./Coverage.svelte";
  import ErrorReport from "./ErrorReport.svelte";
  import Pager, { PAGE_ROWS } from "./Pager.svelte";
  import Plan from "./Plan.svelte";
  import Profile from "./Profile.svelte";
  import Remains from "./Remains.svelte";
  import { ROWS_MAX, type QueryRun } from "./run.svelte";

  interface Props {
    run: QueryRun;
    /** The error of the run, and the text to which its position refers. */
    located?: { error: ErrorBody | null; text: string };
    view: View;
    /** The query in the editor, for its plan. */
    query: string;
    database: string;
    onprofile: () => void;
  }

  let { run, located = run, view = $bindable(), query, database, onprofile }: Props = $props();

  const ALL: [View, string][] = [
    ["tree", "Tree"],
    ["table", "Table"],
    ["raw", "Raw"],
    ["profile", "Profile"],
    ["plan", "Plan"],
    ["chart", "Chart"],
    ["map", "Map"],
  ];
  /** Number of rows that are searched for geometry. */
  const PLACES_SAMPLE = 200;

  let opened = $state<number | null>(null);
  /** The position of the first row in the views with pages. */
  let first = $state(0);
  const page = $derived(run.rows.slice(first, first + PAGE_ROWS));
  const isPaged = $derived(view === "tree" || view === "raw");
  const single = $derived(run.kind === "atom" && run.rows.length === 1 && !run.grouped);
  const counted = $derived.by(() => {
    if (single) return "1 value";
    const word = run.grouped ? "group" : "row";
    return `${formatCount(run.received)}${run.more ? "+" : ""} ${run.received === 1 ? word : `${word}s`}`;
  });
  const exported = $derived(run.kind === "feed" ? `The last ${plural(run.rows.length, "message")}` : run.more ? "All rows" : run.rows.length === 1 ? "1 row" : `All ${formatCount(run.received)} rows`);
  const views = $derived(ALL.filter(([name]) => name !== "map" || view === "map" || hasGeometry(run.rows.slice(0, PLACES_SAMPLE))));
  const table = $derived(run.grouped ? tableOfGroups(run.rows) : run.rows);
  const columns = $derived.by(() => {
    const names = run.grouped ? columnsOf(table, "group") : rankColumns(table);
    return names.length > 0 && table.some(isDocument) ? names : ["value"];
  });
  const raw = $derived(view === "raw" ? print(page) : "");

  $effect.pre(() => {
    void [run, run.text];
    first = 0;
  });

  // A first batch can be empty although there are more rows.
  $effect(() => {
    if (run.rows.length === 0 && run.more) untrack(() => run.fetchMore());
  });

  function print(shown: Json[]): string {
    return JSON.stringify(run.grouped ? groupedData(shown) : single ? shown[0] : shown, null, 2) ?? "";
  }

  function viewed(_first: number, end: number): void {
    if (end >= run.rows.length - 20) run.fetchMore();
  }

  function switchView(event: KeyboardEvent): void {
    const step = event.key === "ArrowRight" ? 1 : event.key === "ArrowLeft" ? -1 : 0;
    if (step === 0) return;
    const at = views.findIndex(([name]) => name === view);
    view = views[(at + step + views.length) % views.length]?.[0] ?? "tree";
    document.getElementById(`view-${view}`)?.focus();
  }
</script>

<div class="head">
  <div class="segments" role="tablist" aria-label="View of the result">
    {#each views as [name, label] (name)}
      <button
        id="view-{name}"
        type="button"
        role="tab"
        aria-selected={view === name}
        tabindex={view === name ? 0 : -1}
        onclick={() => (view = name)}
        onkeydown={switchView}>{label}</button
      >
    {/each}
  </div>
  <p class="status figures" role="status">
    {#if run.status === "running"}
      <span class="tag accent"><span class="dot"></span>Running</span>
    {:else if run.status === "live"}
      <span class="tag {run.held ? 'warn' : 'good'}"><span class="dot"></span>{run.held ? "Paused" : "Live"}</span>
      <span class="soft">{plural(run.received, "message")}</span>
    {:else if run.status === "waiting"}
      <span class="tag warn"><span class="dot"></span>Connecting again</span>
    {:else if run.isLost}
      <span class="tag warn">No answer</span>
    {:else if run.status === "failed"}
      <span class="tag bad">Failed</span>
    {:else if run.status === "aborted"}
      <span class="tag warn">Aborted</span>
    {:else if run.status === "done"}
      <span class="soft">{counted}</span>
    {/if}
    {#if run.time_ms !== null && run.status !== "running"}<span class="soft">{formatMilliseconds(run.time_ms)}</span>{/if}
  </p>
  <span class="spacer"></span>
  {#if run.status === "live"}
    {#if run.held}
      <button class="button" type="button" onclick={() => run.resume()}><Play />Resume ({run.held.length})</button>
    {:else}
      <button class="button" type="button" onclick={() => run.pause()}><Pause />Pause</button>
    {/if}
  {:else if run.held?.length}
    <button class="button" type="button" onclick={() => run.resume()}>Show {plural(run.held.length, "held message")}</button>
  {/if}
  {#if !isPaged && run.more && run.kind === "sequence" && run.rows.length < ROWS_MAX}
    <button class="button" type="button" onclick={() => run.fetchMore()}>More rows</button>
  {/if}
  {#if run.status !== "running" && !run.error && !run.auth}<SaveAsView text={run.text} database={run.database} />{/if}
  {#if run.rows.length > 0}
    <ExportMenu what={exported} name="result" rows={() => run.everything()} />
  {/if}
</div>

<Decisions {run} />
<div class="body" class:column={(view === "chart" && run.aggregate) || run.refused} role="tabpanel" aria-labelledby="view-{view}">
  {#if run.lacksResult && !run.active}<Remains {run} />{/if}
  {#if located.error}<ErrorReport error={located.error} text={located.text} />{/if}
  {#if run.refused}<ErrorReport error={{ kind: `${plural(run.refused.count, "write")} failed`, message: run.refused.reason }} text="" />{/if}
  {#if run.gap}<p class="notice info">The connection was lost for too long: changes in between are missing.</p>{/if}
  {#if view === "plan"}
    <!-- A query that just failed has no plan, and its error is already visible. -->
    {#if !(run.error && run.text === query)}<Plan {query} {database} />{/if}
  {:else if run.status === "running" || (run.more && run.rows.length === 0)}
    <div class="empty"><Loading text="Waiting for the result…" /></div>
  {:else if view === "profile" && !run.error}
    <Profile profile={run.profile} asked={run.status !== "idle"} {onprofile} />
  {:else if run.status === "idle"}
    <div class="empty"><p class="soft"><kbd>Ctrl</kbd> <kbd>Enter</kbd> runs the query, or the part of it that is selected.</p></div>
  {:else if run.rows.length === 0}
    {#if !run.error && !run.lacksResult}
      <div class="empty">
        <p class="soft">{run.status === "aborted" ? "The changefeed was stopped." : run.active ? "Waiting for changes." : "No rows."}</p>
      </div>
    {/if}
  {:else if view === "tree"}
    {#key first}<Tree values={page} {first} label="Result" />{/key}
  {:else if view === "table"}
    <Grid
      label="Result"
      {columns}
      count={table.length}
      row={(index) => table[index]}
      onview={viewed}
      onopen={(index) => (opened = index)}
    />
  {:else if view === "chart" && run.aggregate}
    <LiveChart aggregate={run.aggregate} />
  {:else if view === "chart"}
    {#key run.text}
      <Coverage {run}>{#snippet children(missing)}<ChartView rows={table} {missing} />{/snippet}</Coverage>
    {/key}
  {:else if view === "map"}
    <Coverage {run}>{#snippet children(missing)}<MapView rows={table} {missing} onopen={(index) => (opened = index)} />{/snippet}</Coverage>
  {:else}
    {#key first}<CodeEditor value={raw} label="Result as JSON" readOnly />{/key}
  {/if}
</div>
{#if isPaged}<Pager {run} bind:first />{/if}
{#if opened !== null && table[opened] !== undefined}
  <Dialog title="Row {opened + 1}" side onclose={() => (opened = null)}>
    <CodeEditor value={printNotation(table[opened] ?? null)} label="Row" readOnly />
  </Dialog>
{/if}

<style>
  .head {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-2) var(--space-3);
    min-height: 46px;
    padding: var(--space-2) var(--space-3);
    border-bottom: 1px solid var(--line);
  }

  .segments {
    max-width: 100%;
    overflow-x: auto;
    scrollbar-width: none;
  }

  .status {
    display: flex;
    align-items: center;
    gap: var(--space-2);
  }

  .body {
    flex: 1;
    min-height: 0;
    overflow: hidden;
  }

  .column {
    display: flex;
    flex-direction: column;
  }

  .body > .notice {
    margin: var(--space-2) var(--space-3);
  }

  .empty {
    display: grid;
    place-items: center;
    height: 100%;
    padding: var(--space-5);
    text-align: center;
  }

  @media (width < 480px) {
    .segments button {
      padding: 0 7px;
    }
  }
</style>

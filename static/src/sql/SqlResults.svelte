<script lang="ts">
  import type { SqlResult } from "../api/sql";
  import ChartView from "../chart/ChartView.svelte";
  import CodeEditor from "../components/CodeEditor.svelte";
  import Dialog from "../components/Dialog.svelte";
  import ExportMenu from "../components/ExportMenu.svelte";
  import Grid from "../components/Grid.svelte";
  import Loading from "../components/Loading.svelte";
  import Message from "../components/Message.svelte";
  import ErrorReport from "../explorer/ErrorReport.svelte";
  import { ROWS_MAX } from "../explorer/run.svelte";
  import { formatCount, formatMilliseconds, plural } from "../lib/format";
  import type { SqlRun } from "./run.svelte";
  import { documentsOf, drawnValue, exactValue, fileOf, isNumeric, jsonLinesOf, keysOf } from "./table";

  let { run }: { run: SqlRun } = $props();

  const VIEWS = ["Table", "Raw", "Chart"] as const;
  /** Maximum number of committed statements that are named. */
  const NAMED_MAX = 12;

  let view = $state<(typeof VIEWS)[number]>("Table");
  let opened = $state<number | null>(null);
  const results = $derived(run.answer?.results ?? []);
  const result = $derived(results[run.shown]);
  const notices = $derived([...new Set(results.flatMap((each) => each.notices ?? []))]);
  const documents = $derived(result ? documentsOf(result, exactValue) : []);
  const keys = $derived(keysOf(result?.schema ?? []));
  const headings = $derived(new Map(result?.schema.map((column, at) => [keys[at] ?? "", { label: column.name, type: column.data_type, isNumeric: isNumeric(column) }])));

  function summaryOf({ message, truncated, row_count }: SqlResult): string {
    return message ?? `${truncated ? "The first " : ""}${plural(row_count, "row")}`;
  }
</script>

<div class="head">
  <div class="segments" role="group" aria-label="View of the result">
    {#each VIEWS as name (name)}<button type="button" aria-pressed={view === name} onclick={() => (view = name)}>{name}</button>{/each}
  </div>
  {#if results.length > 1}
    <select class="input" aria-label="Statement" bind:value={() => run.shown, (at) => (run.shown = at)}>
      {#each results as each, at (at)}<option value={at}>{at + 1}: {summaryOf(each)}</option>{/each}
    </select>
  {/if}
  <p class="row figures" role="status">
    {#if run.active}
      <span class="tag accent"><span class="dot"></span>Running</span>
    {:else if run.status === "lost"}
      <span class="tag warn">No answer</span>
    {:else if run.committed.length > 0}
      <span class="tag warn">Partly done</span>
    {:else if run.error}
      <span class="tag bad">Failed</span>
    {:else if run.status === "aborted"}
      <span class="tag warn">Aborted</span>
    {:else if run.answer && result}
      <span class="soft">{results.length > 1 ? plural(results.length, "statement") : summaryOf(result)}</span>
      <span class="soft">{formatMilliseconds(run.answer.took)}</span>
    {/if}
  </p>
  <span class="spacer"></span>
  {#if result && documents.length > 0}
    {@const shown = result}
    <ExportMenu what={summaryOf(shown)} name="result" rows={{ count: documents.length, file: (format) => fileOf(shown, format) }} />
  {/if}
</div>
{#if notices.length > 0}<p class="notice info"><Message text={notices.join("\n")} /></p>{/if}
{#if result?.truncated}
  {@const limit = run.nextLimit(result)}
  <p class="notice info cut">
    <span>The result is cut off after {plural(result.row_count, "row")}. <code>photondb query</code> returns all of them.</span>
    {#if limit}<button class="button" type="button" title="Runs the query again" aria-disabled={run.active} onclick={() => run.loadUpTo(limit)}>Load up to {formatCount(limit)} rows</button>{/if}
  </p>
{/if}
{#if run.committed.length > 0}
  {@const count = run.committed.length}
  {@const named = run.committed.slice(0, NAMED_MAX).join(", ") + (count > NAMED_MAX ? ", …" : ".")}
  <p class="notice warn" role="note">The error does not undo the first {count === 1 ? "statement" : plural(count, "statement")}: {named}</p>
{/if}
<div class="body">
  {#if run.status === "lost"}
    <p class="notice warn" role="alert" data-outcome="unknown">{run.error?.message} Look at the data before you repeat a write.</p>
  {:else if run.error}
    <ErrorReport error={run.error} text={run.text} />
  {:else if run.active && !result}
    <div class="empty"><Loading text="Waiting for the result…" /></div>
  {:else if run.status === "aborted"}
    <p class="notice warn" data-outcome="unknown">The statements were stopped. They may have committed some or all of their writes, and those stay.</p>
  {:else if !result}
    <div class="empty"><p class="soft"><kbd>Ctrl</kbd> <kbd>Enter</kbd> runs the statements, or those that are selected.</p></div>
  {:else if result.message}
    <p class="empty soft">Done: {result.message}</p>
  {:else if view === "Raw"}
    <CodeEditor value={`[\n${jsonLinesOf(result).join(",\n")}\n]`} label="Result as JSON" readOnly />
  {:else if keys.join() === "QUERY PLAN"}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <pre tabindex="0">{result.rows.join("\n")}</pre>
  {:else}
    {#key run.shown}
      {#if view === "Chart"}
        <ChartView rows={documentsOf({ ...result, rows: result.rows.slice(0, ROWS_MAX) }, drawnValue)} missing={result.row_count > ROWS_MAX ? `Only the first ${formatCount(ROWS_MAX)} of ${plural(result.row_count, "row")} are drawn.` : null} />
      {:else}
        <Grid label="Result" columns={keys} {headings} count={documents.length} row={(index) => documents[index]} onopen={(index) => (opened = index)} />
      {/if}
    {/key}
  {/if}
</div>
{#if opened !== null && result?.rows[opened]}
  <Dialog title="Row {opened + 1}" side onclose={() => (opened = null)}>
    <dl>
      {#each result.schema as { name, data_type }, at (at)}
        <dt><b>{name}</b> <span class="soft">{data_type}</span></dt>
        <dd>{result.rows[opened]?.[at] ?? "NULL"}</dd>
      {/each}
    </dl>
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

  select {
    width: auto;
  }

  .notice {
    max-height: 20%;
    margin: var(--space-2) var(--space-3);
    overflow: auto;
    white-space: pre-line;
  }

  .body > .notice {
    max-height: none;
  }

  .cut {
    flex-wrap: wrap;
    align-items: center;
    justify-content: space-between;
  }

  .body {
    flex: 1;
    min-height: 0;
    overflow: hidden;
  }

  .empty {
    display: grid;
    place-items: center;
    height: 100%;
    padding: var(--space-5);
    text-align: center;
  }

  pre,
  dl {
    height: 100%;
    margin: 0;
    padding: var(--space-3) var(--space-4);
    overflow: auto;
  }

  dd {
    margin: 0 0 var(--space-3);
    overflow-wrap: anywhere;
    white-space: pre-wrap;
  }
</style>

<script lang="ts">
  import CodeEditor from "../components/CodeEditor.svelte";
  import Loading from "../components/Loading.svelte";
  import ErrorReport from "../explorer/ErrorReport.svelte";
  import { formatMilliseconds, plural } from "../lib/format";
  import type { GraphqlRun } from "./run.svelte";

  let { run }: { run: GraphqlRun } = $props();
</script>

<div class="head">
  <label class="row">
    <span class="soft">Variables</span>
    <input class="input code" spellcheck="false" placeholder={'{"year": 1980}'} bind:value={() => run.variables, (text) => (run.variables = text)} />
  </label>
  <p class="row" role="status">
    {#if run.status === "live"}
      <span class="tag accent"><span class="dot"></span>Live</span>
      <span class="soft">{run.count > 1 ? "The latest of " : ""}{plural(run.count, "result")}</span>
    {:else if run.active}
      <span class="tag accent"><span class="dot"></span>Running</span>
    {:else if run.error && run.isInDoubt}
      <span class="tag warn">No answer</span>
    {:else if run.error}
      <span class="tag bad">Failed</span>
    {:else if run.status === "aborted"}
      <span class="tag warn">Aborted</span>
    {:else if run.time_ms !== null}
      <span class="soft">{formatMilliseconds(run.time_ms)}</span>
    {/if}
    {#if run.answer?.errors}<span class="tag warn">{plural(run.answer.errors.length, "field")} failed</span>{/if}
  </p>
</div>
<div class="body">
  {#if run.isInDoubt && !run.active}
    <p class="notice warn" role="alert" data-outcome="unknown">The mutation has no answer, so it is unknown whether it was carried out. Look at the data before you run it again.</p>
  {:else if run.error}
    <ErrorReport error={run.error} text={run.text} />
  {:else if run.answer}
    <CodeEditor value={JSON.stringify(run.answer, null, 2)} label="Result as JSON" readOnly />
  {:else if run.active}
    <div class="empty"><Loading text="Waiting for a result…" /></div>
  {:else}
    <div class="empty">
      <p class="soft"><kbd>Ctrl</kbd> <kbd>Enter</kbd> runs the operation. <kbd>Ctrl</kbd> <kbd>Space</kbd> proposes fields.</p>
      <p class="soft">To add a table, choose <strong>Serve through GraphQL</strong> in its settings.</p>
    </div>
  {/if}
</div>

<style>
  .head {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-2) var(--space-3);
    padding: var(--space-2) var(--space-3);
    border-bottom: 1px solid var(--line);
  }

  label {
    flex: 0 1 520px;
  }

  input {
    flex: 1;
    min-width: 0;
  }

  .notice {
    margin: var(--space-3);
  }

  .empty {
    display: grid;
    place-content: center;
    gap: var(--space-2);
    height: 100%;
    padding: var(--space-4);
    text-align: center;
  }

  .body {
    flex: 1;
    min-height: 0;
    overflow: auto;
  }
</style>

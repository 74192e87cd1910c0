<script lang="ts">
  import Lightbulb from "@lucide/svelte/icons/lightbulb";
  import Plus from "@lucide/svelte/icons/plus";
  import { run, write } from "../api/client";
  import { NO_TIME_LIMIT } from "../api/outcome";
  import type { SuggestedIndex } from "../api/plan";
  import { Query, reql, tableQuery } from "../api/reql";
  import FormDialog from "../components/FormDialog.svelte";
  import Statement from "../design/Statement.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { toasts } from "../lib/toasts.svelte";

  interface Props {
    suggestion: SuggestedIndex;
    /** Called when the index is built, so that plans can use it. */
    onready: () => void;
  }

  let { suggestion, onready }: Props = $props();

  let confirming = $state(false);
  let building = $state(false);

  async function create(confirmed: SuggestedIndex): Promise<void> {
    await write(new Query(confirmed.query));

    // A build can take minutes, so the dialog does not wait for it.
    void followBuild(confirmed);
  }

  async function followBuild({ db, table, index }: SuggestedIndex): Promise<void> {
    building = true;
    try {
      await run(reql`${tableQuery(db, table)}.indexWait(${index})`, {}, NO_TIME_LIMIT);
      toasts.say(`The index “${index}” is ready.`);
      onready();
      await catalog.load();
    } catch (error) {
      toasts.fail(error);
    } finally {
      building = false;
    }
  }
</script>

<div class="suggestion">
  <Lightbulb />
  <p>An index of <code>{suggestion.db}.{suggestion.table}</code> would help. The query need not be changed.</p>
  {#if building}
    <span role="status">Building the index “{suggestion.index}”…</span>
  {:else}
    <button class="button" type="button" onclick={() => (confirming = true)}><Plus />Create index “{suggestion.index}”</button>
  {/if}
</div>
{#if confirming}
  <FormDialog title="Create the suggested index" action="Create index" onsubmit={() => create(suggestion)} onclose={() => (confirming = false)}>
    <p>The table stays in use while the index is built. An index takes space, and adds work to each write.</p>
    <Statement language="ReQL" text={suggestion.query} />
  </FormDialog>
{/if}

<style>
  .suggestion {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-2) var(--space-3);
    padding: var(--space-2) var(--space-3);
    border-radius: var(--radius-large);
    background: var(--surface-selected);
    overflow-wrap: anywhere;
  }

  .suggestion > :global(svg) {
    width: 17px;
    height: 17px;
    color: var(--accent-ink);
  }

  .suggestion p {
    flex: 1 1 200px;
  }

  /* The name of a compound index can be wider than a phone. */
  .button {
    max-width: 100%;
    height: auto;
    min-height: var(--control-height);
    white-space: normal;
  }
</style>

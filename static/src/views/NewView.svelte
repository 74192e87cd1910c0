<script lang="ts">
  import { messageOf, write } from "../api/client";
  import CodeEditor from "../components/CodeEditor.svelte";
  import EditDialog from "../components/EditDialog.svelte";
  import { reqlSupport } from "../editor/reql";
  import { knowledgeOf } from "../explorer/knowledge";
  import { catalog } from "../lib/catalog.svelte";
  import { router } from "../lib/router.svelte";
  import { terms } from "../lib/terms.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import type { TableName } from "../table/edits";
  import { additionQuery, type ViewRule } from "./views";

  /** `place` is the source, and `proposal` fills the form. */
  let { place, proposal, onclose }: { place: TableName; proposal: ViewRule; onclose: () => void } = $props();

  terms.load();

  // svelte-ignore state_referenced_locally
  const initial = proposal;
  let into = $state(initial.into);
  let query = $state(initial.query);
  let busy = $state(false);
  let failure = $state<string | null>(null);
  const support = reqlSupport(() => knowledgeOf(place.database));

  async function create(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    const path = ["tables", place.database, into];
    busy = true;
    try {
      await write(additionQuery(place, { into, query }));
      await catalog.load();
      toasts.say(`Created view ${into}.`, { label: "Open", run: () => router.go(path) });
      onclose();
    } catch (error) {
      failure = messageOf(error);
    } finally {
      busy = false;
    }
  }
</script>

<EditDialog title="New view of {place.table}" dirty={query !== initial.query} {onclose}>
  <form id="new-view" class="stack" onsubmit={create}>
    <label class="field">
      <span>Name</span>
      <!-- svelte-ignore a11y_autofocus -->
      <input class="input" bind:value={into} required pattern="[A-Za-z0-9_\-]+" title="Letters, digits, _ and -" spellcheck="false" autofocus />
      <small>The view is a read-only table in the database {place.database}.</small>
    </label>
    <div class="field">
      <span>Query</span>
      <div class="input area"><CodeEditor bind:value={query} label="Query of the view" language="reql" extensions={support} /></div>
      <small>It can filter, map, join and group, and end with count, sum, avg, min or max.</small>
    </div>
    {#if failure}<p class="notice" role="alert">{failure}</p>{/if}
  </form>
  {#snippet buttons(cancel)}
    <button class="button" type="button" onclick={cancel}>Cancel</button>
    <button class="button primary" type="submit" form="new-view" disabled={busy || query.trim() === ""}>Create</button>
  {/snippet}
</EditDialog>

<style>
  .area {
    height: 160px;
    padding: 0;
  }
</style>

<script lang="ts">
  import { onDestroy } from "svelte";
  import { messageOf, type WriteSummary } from "../api/client";
  import { isUnknown } from "../api/outcome";
  import { Query, reql } from "../api/reql";
  import { columnOf } from "../column/column";
  import FormDialog from "../components/FormDialog.svelte";
  import Message from "../components/Message.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { formatCount, plural } from "../lib/format";
  import { toasts } from "../lib/toasts.svelte";
  import CascadeNotice from "../table/CascadeNotice.svelte";
  import { isFixed, writtenValue } from "../table/declarations";
  import { editing } from "../table/editing.svelte";
  import { editsOf } from "../table/storing";
  import { isFiltering, type Filter } from "./address";
  import { writeMatches } from "./bulk";
  import { printCondition } from "./conditions";
  import { forField, inputOf, parseInput } from "./input";
  import type { TableRows } from "./rows.svelte";
  import { select } from "./selection";
  import ValueInput from "./ValueInput.svelte";

  let props: { verb: "Change" | "Delete"; rows: TableRows; filter: Filter; onclose: () => void } = $props();

  /** Maximum number of documents whose old versions the page keeps for Undo. */
  const UNDOABLE_MAX = 1000;
  const MODES = { set: "Set a field", remove: "Remove a field", reql: "ReQL" };

  // The filter stays the one that was counted, even if the address changes.
  // svelte-ignore state_referenced_locally
  const { verb, rows, filter, onclose } = props;
  const { place, table } = rows;
  const cascades = verb === "Delete" && catalog.dependents(place.database, place.table).length > 0;
  const id = $props.id();
  const leaving = new AbortController();
  onDestroy(() => leaving.abort());

  let count = $state<number | null>(null);
  let failure = $state<string | null>(null);
  let mode = $state("set");
  let field = $state("");
  let input = $state.raw(inputOf(undefined, null));
  let expression = $state("");
  let confirmation = $state("");
  let wasRecounted = false;
  let isBarred = $state(false);
  const isUndoable = $derived(count !== null && count <= UNDOABLE_MAX);
  const needsName = $derived(verb === "Delete" && count !== null && (!isUndoable || !isFiltering(filter)));

  select(place, filter, leaving.signal).then(
    (selection) => (count = selection.count),
    (error: unknown) => (failure = messageOf(error)),
  );

  function change(): Query {
    if (mode === "reql") return new Query(`${expression}\n`);
    if (isFixed(table, field)) throw new Error("The primary key, and fields that the server sets, cannot be changed.");
    return reql`{${field}: r.literal(${mode === "set" ? writtenValue(table, field, parseInput(input)) : reql``})}`;
  }

  async function submit(): Promise<void> {
    const update = verb === "Delete" ? null : change();
    const selection = await select(place, filter, leaving.signal);
    const hasGrown = selection.count > (count ?? 0);
    count = selection.count;
    // Only once, because a busy table grows all the time.
    if (hasGrown && !wasRecounted) {
      wasRecounted = true;
      throw new Error(`The table has changed: now ${plural(count, "document matches", "documents match")}. Nothing was written. Confirm again to continue.`);
    }
    try {
      report(await writeMatches(place, filter, update, isUndoable, leaving.signal));
    } catch (error) {
      // An expression such as `add(1)` would be applied twice.
      if (isUnknown(error) && verb === "Change" && mode === "reql") isBarred = true;
      throw error;
    } finally {
      editing.refresh();
    }
  }

  function report(summary: WriteSummary): void {
    const { deleted, replaced, unchanged, errors, first_error } = summary;
    const label = `${verb}d ${plural(deleted + replaced, "document")} of ${place.table}.${unchanged > 0 ? ` ${formatCount(unchanged)} needed no change.` : ""}`;
    const edits = editsOf(summary);
    if (edits.length > 0) editing.record({ label, place, edits });
    else if (errors === 0) toasts.say(label);
    if (errors > 0) throw new Error(`${label} ${formatCount(errors)} failed. The first reason: ${first_error}`);
  }
</script>

<FormDialog
  title="{verb} all {isFiltering(filter) ? 'matches' : 'documents'} in {place.table}"
  action={count === null ? verb : `${verb} ${plural(count, "document")}`}
  danger={verb === "Delete"}
  disabled={!count || isBarred || (needsName && confirmation !== place.table)}
  onsubmit={submit}
  {onclose}
>
  {#if failure}
    <p class="notice" role="alert"><Message text={failure} /></p>
  {:else}
    <p role="status">
      {#if count === null}Counting the documents…
      {:else if isFiltering(filter)}<strong>{plural(count, "document")}</strong> where {[...filter.conditions.map((condition) => printCondition(condition, table)), filter.text].filter(Boolean).join(" and ")}.
      {:else}There is no filter, so this is the whole table: <strong>{plural(count, "document")}</strong>.{/if}
    </p>
  {/if}
  {#if verb === "Change"}
    <div class="segments" role="group" aria-label="Kind of change">
      {#each Object.entries(MODES) as [name, label] (name)}<button type="button" aria-pressed={mode === name} onclick={() => (mode = name)}>{label}</button>{/each}
    </div>
    {#if mode === "reql"}
      <label class="field">
        <span>Object or function for <code>update</code></span>
        <input class="input code" bind:value={expression} required spellcheck="false" placeholder={'{ price: r.row("price").mul(1.1) }'} />
      </label>
    {:else}
      <label class="field">
        <span>Field</span>
        <!-- svelte-ignore a11y_autofocus -->
        <input class="input" list={id} required autofocus spellcheck="false" autocomplete="off" bind:value={() => field, (name) => ((field = name), (input = forField(input, columnOf(table, name), rows.kindOf(name))))} />
      </label>
      <datalist {id}>{#each rows.columns as name (name)}<option value={name}></option>{/each}</datalist>
      {#if mode === "set"}<div class="field"><span>New value</span><ValueInput bind:input /></div>{/if}
    {/if}
  {/if}
  {#if isBarred}<p class="soft">Close this form, and look at the documents before you change them again.</p>{/if}
  {#if cascades}<CascadeNotice {place} />{/if}
  {#if isUndoable && !cascades}<p class="soft">You can undo this.</p>
  {:else if !isUndoable && count !== null}<p class="notice warn">This cannot be undone, because it affects more than {formatCount(UNDOABLE_MAX)} documents.</p>{/if}
  {#if needsName}
    <label class="field">
      <span>Type <code>{place.table}</code> to confirm</span>
      <input class="input" bind:value={confirmation} autocomplete="off" spellcheck="false" />
    </label>
  {/if}
</FormDialog>

<style>
  p {
    overflow-wrap: anywhere;
  }
</style>

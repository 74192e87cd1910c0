<script lang="ts">
  import { write } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import type { Json } from "../api/types";
  import Confirm from "../components/Confirm.svelte";
  import Failure from "../components/Failure.svelte";
  import { Attempt } from "../lib/attempt.svelte";
  import { catalog, type TableInfo } from "../lib/catalog.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import ChangeLogStatus from "./ChangeLogStatus.svelte";
  import type { TableName } from "./edits";

  let { place, info }: { place: TableName; info: TableInfo } = $props();

  const DAY_SECONDS = 86_400;
  const MIB_BYTES = 2 ** 20;
  /** The server's defaults. */
  const USUAL = { keep_seconds: 7 * DAY_SECONDS, keep_bytes: 1024 * MIB_BYTES };

  // svelte-ignore state_referenced_locally
  const initial = info.change_log ?? USUAL;
  let days = $state(initial.keep_seconds / DAY_SECONDS);
  let size_mib = $state(initial.keep_bytes / MIB_BYTES);
  const saving = new Attempt();
  let confirming = $state(false);

  const entered = (): string => JSON.stringify([days, size_mib]);
  let saved = entered();
  guardUnsaved(() => entered() !== saved);

  async function set(change_log: Json, outcome: string): Promise<void> {
    const limits = entered();
    await write(reql`${tableQuery(place.database, place.table)}.config().update(${{ change_log }})`);
    saved = limits;
    saving.clear();
    await catalog.load();
    toasts.say(outcome);
  }

  async function save(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    const limits = { keep_seconds: Math.round(days * DAY_SECONDS), keep_bytes: Math.round(size_mib * MIB_BYTES) };
    await saving.run(() => set(limits, info.change_log ? "The limits are set." : "The change log is on."));
  }
</script>

<form class="card" aria-label="Change log" onsubmit={save}>
  <header><h2>Change log</h2><span class="tag">{info.change_log ? "on" : "off"}</span></header>
  <div class="stack body">
    <p class="soft">Stores each change, so that a reader can continue where it stopped. The oldest changes are deleted when either limit is reached.</p>
    {#if info.change_log}<ChangeLogStatus {place} />{/if}
    <div class="pair">
      <label class="field"><span>Days to keep</span><input class="input" type="number" min="0" step="any" required bind:value={days} /></label>
      <label class="field"><span>MiB to keep</span><input class="input" type="number" min="0" step="any" required bind:value={size_mib} /></label>
    </div>
    <Failure error={saving.error} />
    <div class="row">
      <button class="button primary" type="submit">{info.change_log ? "Set the limits" : "Turn on"}</button>
      {#if info.change_log}<button class="button danger" type="button" onclick={() => (confirming = true)}>Turn off</button>{/if}
    </div>
  </div>
</form>

{#if confirming}
  <Confirm title="Turn off the change log?" action="Delete the log" onconfirm={() => set(null, "The change log is off.")} onclose={() => (confirming = false)}>
    The logged changes of <strong>{place.table}</strong> are deleted, and all readers lose their positions. The documents stay.
  </Confirm>
{/if}

<style>
  .pair {
    display: grid;
    grid-template-columns: 1fr 1fr;
    gap: var(--space-3);
  }
</style>

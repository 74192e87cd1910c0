<script lang="ts">
  import { restoreTable, type BackupSet } from "../api/backups";
  import { run } from "../api/client";
  import { reql, systemTable } from "../api/reql";
  import FormDialog from "../components/FormDialog.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { formatZonedDate } from "../lib/format";
  import { momentIn } from "./moment";

  let { set, onclose }: { set: BackupSet; onclose: () => void } = $props();

  // Whether the table still exists decides about the name of the restored one.
  void catalog.load();

  const names = $derived(catalog.tables.map(({ db, name }) => `${db}.${name}`));

  /** The tables whose drop is still in the server's log, the latest first. */
  let dropped = $state.raw<string[]>([]);
  const DROP_MESSAGE = "^Table `([^`]+)` was dropped";
  run<string[]>(reql`${systemTable("logs")}.orderBy(r.desc("timestamp")).concatMap(entry => entry("message").match(${DROP_MESSAGE})("groups")("str").default([]))`).then(
    (found) => (dropped = found),
    // The name can still be typed.
    () => (dropped = []),
  );

  let table = $state("");
  let typed = $state<string | null>(null);
  let moment = $state("");
  let pausesExpiry = $state(true);
  let allowsNamesakes = $state(false);
  /** A table that still exists is restored next to it. */
  const into = $derived(typed ?? (names.includes(table) ? `${table}_restored` : table));

  async function restore(): Promise<void> {
    // If the answer is lost, the table may appear meanwhile. A repetition must not choose another name because of that.
    typed = into;
    await restoreTable(set.name, {
      table,
      into,
      ...(allowsNamesakes ? { allow_namesakes: true } : {}),
      ...(pausesExpiry ? {} : { pause_expiry: false }),
      ...(moment ? { time_ms: momentIn(set, new Date(moment).getTime()) } : {}),
    });
  }
</script>

<FormDialog title="Restore a table" action="Restore" onsubmit={restore} {onclose}>
  <label class="field">
    <span>Table</span>
    <!-- svelte-ignore a11y_autofocus -->
    <input class="input" list="restorable-tables" bind:value={table} required pattern="[A-Za-z0-9_\-]+\.[A-Za-z0-9_\-]+" title="DATABASE.TABLE" placeholder="shop.orders" spellcheck="false" autocomplete="off" autofocus />
    <datalist id="restorable-tables">{#each new Set([...dropped, ...names]) as name (name)}<option value={name}>{names.includes(name) ? "" : "dropped"}</option>{/each}</datalist>
    <small>It may have been dropped since the backup.</small>
  </label>
  {#if set.last_ms > set.first_ms}
    <label class="field">
      <span>As of</span>
      <input class="input" type="datetime-local" step="1" bind:value={moment} />
      <small>Any time since {formatZonedDate(new Date(set.first_ms))}. By default the latest state, as of {formatZonedDate(new Date(set.last_ms))}.</small>
    </label>
  {/if}
  <label class="field">
    <span>Restore as</span>
    <input class="input" value={into} oninput={(event) => (typed = event.currentTarget.value)} required pattern="[A-Za-z0-9_\-]+\.[A-Za-z0-9_\-]+" title="DATABASE.TABLE" spellcheck="false" autocomplete="off" />
    <small>A new table with the documents, indexes, settings, replicas and grants. No existing table is changed.</small>
  </label>
  <label class="check"><input type="checkbox" bind:checked={pausesExpiry} />Pause expiry: keep documents whose time has passed</label>
  <label class="check"><input type="checkbox" bind:checked={allowsNamesakes} />Allow namesakes: a newer user with an earlier one’s name gets their rows and grants</label>
</FormDialog>

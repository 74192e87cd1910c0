<script lang="ts">
  import Archive from "@lucide/svelte/icons/archive";
  import ArchiveRestore from "@lucide/svelte/icons/archive-restore";
  import Copy from "@lucide/svelte/icons/copy";
  import Download from "@lucide/svelte/icons/download";
  import OctagonX from "@lucide/svelte/icons/octagon-x";
  import ShieldCheck from "@lucide/svelte/icons/shield-check";
  import Trash from "@lucide/svelte/icons/trash-2";
  import { cancelBackup, deleteBackup, downloadAddress, fetchBackups, startBackup, verifyBackup, type BackupMode, type BackupSet } from "../api/backups";
  import Elsewhere from "../backups/Elsewhere.svelte";
  import LastOutcome from "../backups/LastOutcome.svelte";
  import RestoreTable from "../backups/RestoreTable.svelte";
  import Confirm from "../components/Confirm.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import Message from "../components/Message.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Attempt } from "../lib/attempt.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { copyText } from "../lib/clipboard";
  import { formatBytes, formatCount, formatSeconds, formatZonedDate, plural } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";

  const PERIOD_MS = 1000;

  const allowed = $derived(session.isAdmin);
  const backups = new Poll(async () => (session.isAdmin ? fetchBackups() : null), PERIOD_MS);
  const now = $derived(backups.value);
  const task = $derived(now?.running ?? null);
  const bytes = $derived((now?.sets ?? []).reduce((sum, set) => sum + set.bytes, 0));
  const elsewhere = $derived(now?.elsewhere ?? []);
  const unanswered = $derived(now?.unanswered ?? []);
  /** Whether other servers have backups, or may have some. */
  const isPartial = $derived(elsewhere.length + unanswered.length > 0);
  const attempt = new Attempt();
  let restoring = $state<BackupSet | null>(null);
  let deleting = $state<BackupSet | null>(null);
  let shown = $state<string | null>(null);

  /** When the last table was restored; 0 if none was. */
  const restored_ms = $derived(now?.last?.table ? now.last.ended_ms : 0);

  // The other pages must know a restored table.
  $effect(() => {
    if (restored_ms > 0) void catalog.load();
  });

  /** Starts or cancels a task. The buttons ignore clicks until the page shows the result. */
  async function act(action: () => Promise<unknown>): Promise<void> {
    await attempt.run(() => action().finally(() => backups.reload()));
  }

  const begin = (mode: BackupMode): Promise<void> => act(() => startBackup(mode));

  async function remove(): Promise<void> {
    const name = deleting?.name ?? "";
    await deleteBackup(name);
    toasts.say(`Deleted backup ${name}.`);
    await backups.reload();
  }

  async function copy(text: string): Promise<void> {
    try {
      await copyText(text);
      toasts.say("Copied.");
    } catch (error) {
      toasts.fail(error);
    }
  }

  const moment = (time_ms: number): string => formatZonedDate(new Date(time_ms));
  const command = (source: string): string => `photondb restore ${source}${source.includes("://") ? " --backup-credentials-file FILE" : ""} --data-dir restored_data`;
</script>

{#snippet restoreCommand(source: string)}
  <div class="restore">
    <p class="soft">This command restores the whole backup into a new data directory. <code>--to TIME</code> selects an earlier state:</p>
    <div class="command">
      <code>{command(source)}</code>
      <button class="button quiet icon" type="button" aria-label="Copy the command" title="Copy" onclick={() => copy(command(source))}><Copy /></button>
    </div>
  </div>
{/snippet}

<div class="page">
  <header>
    <div>
      <h1>Backups</h1>
      <p class="soft figures">
        {#if now}{plural(now.sets.length, "backup")}, {formatBytes(bytes)} in <code>{now.directory}</code>{#if now.server}{" "}at {now.server}{/if}{:else}Copies of all data, taken while the server runs.{/if}
      </p>
    </div>
    <span class="spacer"></span>
    {#if allowed}
      <div class="row">
        <button class="button" type="button" disabled={task !== null || !now?.sets.length} title="Adds what was written since the last backup" onclick={() => begin("incremental")}><Archive />Add changes</button>
        <button class="button primary" type="button" disabled={task !== null} onclick={() => begin("full")}><Archive />Full backup</button>
      </div>
    {/if}
  </header>

  {#if !allowed}
    <p class="notice info">Only admin and users with the role system may work with backups: they contain all tables, users and permissions.</p>
  {:else if backups.loading}
    <Loading />
  {:else}
    <PollFailure poll={backups} what="the backups" />
    {#if attempt.error}<div class="last"><Failure error={attempt.error} /></div>{/if}
    {#if now?.continuous}
      {@const continuous = now.continuous}
      {@const trial = now.trial}
      <section class="card last" aria-label="Continuous backup">
        <header>
          <h2>Continuous backup</h2>
          {#if continuous.error}
            <span class="tag bad">failing</span>
          {:else if continuous.is_behind}
            <span class="tag bad">behind</span>
          {:else if trial?.error}
            <span class="tag bad">trial failed</span>
          {:else if trial?.is_overdue}
            <span class="tag bad">trial overdue</span>
          {:else if continuous.last_ms === null}
            <span class="tag">starting</span>
          {:else}
            <span class="tag good">up to date</span>
          {/if}
        </header>
        <div class="body stack">
          <dl class="figures">
            <div><dt>Lag</dt><dd>{continuous.lag_ms < PERIOD_MS ? "below 1 s" : formatSeconds(continuous.lag_ms / 1000)}</dd></div>
            <div><dt>Up to</dt><dd>{continuous.last_ms === null ? "nothing yet" : moment(continuous.last_ms)}</dd></div>
            {#if trial}<div><dt>Last proven restore</dt><dd>{trial.proven_ms === null ? "none yet" : moment(trial.proven_ms)}</dd></div>{/if}
            {#if continuous.timeline}<div><dt>Timeline</dt><dd><code>{continuous.timeline}</code></dd></div>{/if}
          </dl>
          {#if continuous.error}<p class="notice reason"><Message text="The last attempt failed: {continuous.error}" /></p>{/if}
          {#if trial?.error}
            <p class="notice reason"><Message text="The last trial restore failed: {trial.error}" /></p>
          {:else if !trial}
            <p class="soft">The server does not try to restore this backup. With <code>--backup-verify-after 1</code>, it does so every day.</p>
          {/if}
        </div>
        {@render restoreCommand(continuous.destination)}
      </section>
    {/if}

    {#if task}
      <section class="card running" aria-label="Running">
        <div class="row">
          <strong>{{ backup: "Taking a backup", verify: `Verifying ${task.set}`, restore: "Restoring a table" }[task.kind]}</strong>
          <span class="soft figures">{formatCount(task.items)} of {formatCount(task.items_total)} {{ backup: "entries", verify: "files", restore: "documents" }[task.kind]}, {formatBytes(task.bytes)}, for {formatSeconds((Date.now() - task.started_ms) / 1000)}</span>
          <span class="spacer"></span>
          <button class="button" type="button" onclick={() => act(cancelBackup)}><OctagonX />Cancel</button>
        </div>
        <progress class="progress" max={task.items_total || 1} value={task.items} aria-label="Progress"></progress>
      </section>
    {:else if now?.last}
      <LastOutcome last={now.last} />
    {/if}

    <div class="stack">
      {#each now?.sets ?? [] as set (set.name)}
        <section class="card" aria-label="Backup {set.name}">
          <header>
            <h2 class="figures">{moment(set.first_ms)}</h2>
            {#if set.problems.length > 0 || (set.verification?.problems.length ?? 0) > 0}
              <span class="tag bad">damaged</span>
            {:else if set.verification}
              <span class="tag good" title="at {moment(set.verification.at_ms)}">verified</span>
            {/if}
            <span class="spacer"></span>
            <button class="button quiet" type="button" disabled={task !== null} onclick={() => (restoring = set)}><ArchiveRestore />Restore a table</button>
            <button class="button quiet" type="button" disabled={task !== null} onclick={() => act(() => verifyBackup(set.name))}><ShieldCheck />Verify</button>
            <a class="button quiet" href={downloadAddress(set.name)} download><Download />Download</a>
            <button class="button quiet icon" type="button" aria-label="Delete backup {set.name}" title="Delete" disabled={task?.set === set.name} onclick={() => (deleting = set)}><Trash /></button>
          </header>
          <div class="body stack">
            <dl class="figures">
              <div><dt>Size</dt><dd>{formatBytes(set.bytes)}</dd></div>
              <div><dt>Up to</dt><dd>{moment(set.last_ms)}</dd></div>
              <div><dt>Positions</dt><dd>{formatCount(set.first_position)}{#if set.last_position > set.first_position}&nbsp;– {formatCount(set.last_position)}{/if}</dd></div>
              <div>
                <dt>Files</dt>
                <dd><button class="link" type="button" aria-expanded={shown === set.name} onclick={() => (shown = shown === set.name ? null : set.name)}>{plural(set.files.length, "file")}</button></dd>
              </div>
            </dl>
            {#each [...set.problems, ...(set.verification?.problems ?? [])] as problem (problem)}<p class="notice"><Message text={problem} /></p>{/each}
          </div>
          {#if shown === set.name}
            <div class="scroll-x files">
              <table class="table">
                <thead><tr><th>File</th><th>Kind</th><th>Created</th><th class="number">Items</th><th class="number">Size</th></tr></thead>
                <tbody>
                  {#each set.files as file (file.name)}
                    <tr>
                      <td><code>{file.name}</code></td><td><span class="tag">{file.kind}</span></td>
                      <td class="figures">{moment(file.time_ms)}</td>
                      <td class="number">{formatCount(file.items)}</td><td class="number">{formatBytes(file.bytes)}</td>
                    </tr>
                  {/each}
                </tbody>
              </table>
            </div>
          {/if}
          {@render restoreCommand(set.directory)}
        </section>
      {:else}
        {#if now}<p class="card empty soft">{isPartial ? `The leader, ${now.server}, has no backups.` : now.continuous ? "No other backups." : "No backups yet."} A full backup copies everything while the server runs; later ones add what was written since.</p>{/if}
      {/each}
      {#each elsewhere as remote (remote.server)}<Elsewhere backups={remote} />{/each}
      {#if unanswered.length > 0}<p class="notice warn">There may be further backups at {unanswered.join(", ")}, which cannot be reached.</p>{/if}
    </div>
  {/if}
</div>

{#if restoring}<RestoreTable set={restoring} onclose={() => ((restoring = null), void backups.reload())} />{/if}
{#if deleting}
  <Confirm title="Delete this backup?" action="Delete" onconfirm={remove} onclose={() => (deleting = null)}>
    The backup of {moment(deleting.first_ms)} with {plural(deleting.files.length, "file")}, {formatBytes(deleting.bytes)}, is deleted for good.
  </Confirm>
{/if}

<style>
  .running {
    display: grid;
    gap: var(--space-3);
    padding: var(--space-4);
    margin-bottom: var(--space-4);
  }

  .row {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-3);
    align-items: center;
  }

  .last {
    margin-bottom: var(--space-4);
  }

  .empty {
    padding: var(--space-6);
    text-align: center;
  }

  .body {
    padding: var(--space-3) var(--space-4);
  }

  section > header {
    flex-wrap: wrap;
  }

  dl {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-2) var(--space-6);
    margin: 0;
  }

  dt {
    color: var(--ink-soft);
    font-size: var(--text-small);
  }

  dd {
    margin: 0;
  }

  .link {
    padding: 0;
    border: 0;
    background: none;
    color: var(--accent-ink);
    font: inherit;
    text-decoration: underline;
    cursor: pointer;
  }

  .files {
    border-top: 1px solid var(--line);
    white-space: nowrap;
  }

  .restore {
    display: grid;
    gap: var(--space-2);
    padding: var(--space-3) var(--space-4) var(--space-4);
    border-top: 1px solid var(--line);
  }

  .command {
    display: flex;
    gap: var(--space-2);
    align-items: center;
    justify-content: space-between;
    padding: 4px 4px 4px var(--space-3);
    border-radius: var(--radius);
    background: var(--surface-sunken);
  }

  .reason,
  .command code {
    overflow-wrap: anywhere;
  }
</style>

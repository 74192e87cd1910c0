<script lang="ts">
  import type { BackupOutcome } from "../api/backups";
  import { write } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import Confirm from "../components/Confirm.svelte";
  import Message from "../components/Message.svelte";
  import { catalog, type TableInfo } from "../lib/catalog.svelte";
  import { formatBytes, formatMilliseconds } from "../lib/format";
  import { href } from "../lib/route";
  import { toasts } from "../lib/toasts.svelte";

  let { last }: { last: BackupOutcome } = $props();

  const isDone = $derived(last.outcome === "done");
  const restored = $derived(isDone ? catalog.tables.find(({ db, name }) => `${db}.${name}` === last.table) : undefined);
  let resuming = $state(false);

  const summary = $derived.by(() => {
    const what = { backup: "The last backup", verify: `The verification of ${last.set}`, restore: "The restore of a table" }[last.kind];
    switch (last.outcome) {
      case "done":
        if (last.kind === "verify") return `${what} found no damage.`;
        if (last.kind === "restore") return `The table was restored: ${last.message ?? ""}`;
        return last.bytes > 0 ? `${what} took ${formatMilliseconds(last.ended_ms - last.started_ms)} and added ${formatBytes(last.bytes)}.` : `${what} found nothing new.`;
      case "damaged":
        return `${what} found damage: ${last.problems.join("; ")}`;
      case "cancelled":
        return `${what} was cancelled.`;
      case "failed":
        return `${what} failed: ${last.message ?? ""}`;
    }
  });

  async function resumeExpiry({ db, name }: TableInfo): Promise<void> {
    await write(reql`${tableQuery(db, name)}.config().update(${{ ttl: last.paused_ttl ?? null }})`);
    toasts.say(`The documents of ${db}.${name} expire again.`);
    await catalog.load();
  }
</script>

<div class="stack" role="status">
  <p class="notice" class:info={isDone || last.outcome === "cancelled"}>
    <span><Message text={summary} />{#if restored}{" "}<a href={href(["tables", restored.db, restored.name])}>Open {last.table}</a>{/if}</span>
  </p>
  {#if isDone && last.message && !last.table}<p class="notice info"><Message text={last.message} /></p>{/if}
  {#each last.notes ?? [] as { severity, text }, at (at)}
    <p class="notice" class:info={severity === "note"} class:warn={severity === "warning"}><Message text={text.charAt(0).toUpperCase() + text.slice(1)} /></p>
  {/each}
  {#if last.paused_ttl && restored?.ttl}
    <p class="notice info">Expiry has been resumed since.</p>
  {:else if last.paused_ttl && restored}
    <div><button class="button" type="button" onclick={() => (resuming = true)}>Resume expiry</button></div>
  {/if}
</div>

{#if resuming && restored}
  {@const table = restored}
  <Confirm title="Resume expiry in {last.table}?" action="Resume" onconfirm={() => resumeExpiry(table)} onclose={() => (resuming = false)}>
    Documents whose time has passed are deleted at once. In an old backup, these may be all of them.
  </Confirm>
{/if}

<style>
  .stack {
    gap: var(--space-2);
    margin-bottom: var(--space-4);
  }
</style>

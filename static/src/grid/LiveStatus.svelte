<script lang="ts">
  import { untrack } from "svelte";
  import { messageOf } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import { socket } from "../api/socket";
  import { catalog } from "../lib/catalog.svelte";
  import { follow } from "./follow";
  import type { TableRows } from "./rows.svelte";

  /** Makes some rows follow the writes of others, and says whether they do. */
  let { rows }: { rows: TableRows } = $props();

  let isPaused = $state(false);
  let visibility = $state(document.visibilityState);
  let hasBegun = $state(false);
  let failure = $state<string | null>(null);
  const badge = $derived.by(() => {
    if (isPaused) return { label: "Paused", colour: "warn" };
    if (failure) return { label: "Not live", colour: "bad" };
    return hasBegun ? { label: "Live", colour: "good" } : { label: "Connecting", colour: "" };
  });

  async function watch(signal: AbortSignal): Promise<{ written: Promise<void> }> {
    const query = reql`${tableQuery(rows.place.database, rows.place.table)}.changes().map(change => true).limit(1)`;
    const messages = socket.messages({ query: query.text }, signal);
    // The first message says that the feed is open.
    const { value: first } = await messages.next();
    async function awaitWrite(): Promise<void> {
      if (!first || first.rows.length > 0) return;
      for await (const message of messages) if (message.rows.length > 0) return;
    }
    return { written: awaitWrite() };
  }

  function onlive(): void {
    [hasBegun, failure] = [true, null];
  }

  function onlost(error: unknown): void {
    failure = messageOf(error);
    // A feed also ends when its table is dropped, or gets other columns.
    if (hasBegun) void catalog.load();
  }

  $effect(() => {
    if (isPaused || visibility === "hidden") return;
    const leaving = new AbortController();
    untrack(() => void follow({ watch, refresh: () => rows.refresh(), onlive, onlost }, leaving.signal));
    return () => {
      leaving.abort();
      [hasBegun, failure] = [false, null];
    };
  });
</script>

<svelte:document onvisibilitychange={() => (visibility = document.visibilityState)} />

<button class="tag {badge.colour}" type="button" title={isPaused ? "Follow the changes of others again" : "Pause following the changes of others"} onclick={() => (isPaused = !isPaused)}>
  <span class="dot"></span>{badge.label}
</button>
{#if failure && !rows.failure}<p class="reason" role="status" title={failure}>{failure} Trying again.</p>{/if}

<style>
  button {
    min-height: 24px;
    border: 0;
    border-radius: 12px;
    cursor: pointer;
  }

  .reason {
    order: 1;
    color: var(--bad);
    overflow-wrap: anywhere;
  }
</style>

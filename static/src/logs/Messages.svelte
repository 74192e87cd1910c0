<script lang="ts">
  import Pause from "@lucide/svelte/icons/pause";
  import Play from "@lucide/svelte/icons/play";
  import { run } from "../api/client";
  import { reql, systemTable } from "../api/reql";
  import { fetchIsAlone } from "../cluster/membership";
  import Loading from "../components/Loading.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Poll } from "../lib/poll.svelte";
  import type { LogMessage } from "../pages/dashboard";
  import LogTable from "./LogTable.svelte";

  const PERIOD_MS = 1500;
  const LEVELS = ["debug", "info", "notice", "warn", "error"];

  let search = $state("");
  let level = $state("debug");
  let frozen = $state.raw<LogMessage[] | null>(null);
  let isAlone = $state<boolean>();
  void fetchIsAlone().then((answer) => (isAlone = answer));

  const logs = new Poll(() => run<LogMessage[]>(reql`${systemTable("logs")}.orderBy(r.desc("timestamp"), r.desc("uptime"))`), PERIOD_MS);
  const lines = $derived(
    (frozen ?? logs.value ?? [])
      .filter((entry) => Math.max(LEVELS.indexOf(entry.level), 0) >= LEVELS.indexOf(level) && `${entry.server} ${entry.message}`.toLowerCase().includes(search.toLowerCase()))
      .map((entry) => ({
        id: JSON.stringify(entry.id),
        time: entry.timestamp,
        tag: entry.level,
        tone: entry.level === "error" ? ("bad" as const) : entry.level === "warn" ? ("warn" as const) : ("" as const),
        text: entry.message,
        server: entry.server,
      })),
  );
</script>

<PollFailure poll={logs} what="the log of the server" />
{#if logs.loading}
  <Loading />
{:else if !logs.denied && logs.value}
  <LogTable {lines} kind="Level" isAlone={isAlone ?? true} nothing={search || level !== "debug" ? "No message matches." : "No messages."} bind:search searchLabel="Find in the messages">
    {#snippet controls()}
      <select class="input level" aria-label="Lowest level" bind:value={level}>
        {#each LEVELS as name (name)}<option value={name}>{name === "debug" ? "all levels" : `${name} and above`}</option>{/each}
      </select>
      {#if frozen}
        <button class="button" type="button" onclick={() => (frozen = null)}><Play />Resume</button>
      {:else}
        <button class="button" type="button" onclick={() => (frozen = logs.value ?? [])}><Pause />Pause</button>
      {/if}
    {/snippet}
  </LogTable>
{/if}

<style>
  .level {
    width: 150px;
  }
</style>

<script lang="ts">
  import OctagonX from "@lucide/svelte/icons/octagon-x";
  import Undo from "@lucide/svelte/icons/undo-2";
  import { run, write } from "../api/client";
  import { reql, SYSTEM_DATABASE, systemTable } from "../api/reql";
  import type { Json } from "../api/types";
  import { fetchIsAlone } from "../cluster/membership";
  import Loading from "../components/Loading.svelte";
  import Message from "../components/Message.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { formatBytes, formatSeconds, plural } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import Timers, { type TimersInfo } from "./Timers.svelte";

  interface Job {
    id: [string, string];
    type: string;
    servers: string[];
    duration_sec: number | null;
    info: TimersInfo & {
      query?: string;
      user?: string;
      client_address?: string | null;
      client_port?: number | null;
      queries?: number;
      changes?: number;
      idle_sec?: number;
      memory_bytes?: number;
      db?: string;
      table?: string;
      index?: string;
      source_server?: string;
      destination_server?: string;
      group?: number;
      reason?: "healing" | "balancing";
      error?: string | null;
      progress?: number | null;
    };
  }

  const PERIOD_MS = 1000;
  /** Identifies this page's own query, which is omitted from the list. */
  const MARK = "photondb-admin-jobs";

  const jobs = new Poll(async () => {
    const rows = await run<Job[]>(reql`r.do(${MARK}, () => ${systemTable("jobs")}.coerceTo("array"))`);
    return rows.filter((job) => !job.info.query?.includes(MARK));
  }, PERIOD_MS);

  let isAlone = $state<boolean>();
  void fetchIsAlone().then((answer) => (isAlone = answer));

  const stoppable = $derived(session.may("write", { database: SYSTEM_DATABASE, table: "jobs" }));

  async function kill(job: Job): Promise<void> {
    try {
      const { deleted } = await write(reql`${systemTable("jobs")}.get(${job.id as Json}).delete()`);
      if (deleted === 0) toasts.say(`The ${job.type.replaceAll("_", " ")} had already ended.`);
      else if (job.type === "table_move") toasts.say("The move is being cancelled.");
      else toasts.say(job.type === "query" ? "The query is being stopped." : "The transaction is being rolled back.");
      await jobs.reload();
    } catch (error) {
      toasts.fail(error);
    }
  }
</script>

<PollFailure poll={jobs} what="the jobs of the server" />
{#if jobs.loading}
  <Loading />
{:else if jobs.value && !jobs.denied}
  <div class="card scroll-x">
    {#if jobs.value.length === 0}
      <p class="empty soft">Nothing is running. Long queries, open transactions, builds, backfills, timers and deliveries appear here. You can end queries and transactions.</p>
    {:else}
      <table class="table">
        <thead><tr><th>Job</th>{#if isAlone === false}<th>Server</th>{/if}<th>User</th><th class="number">Memory</th><th class="number">Runs for</th><th><span class="unseen">Actions</span></th></tr></thead>
        <tbody>
          {#each jobs.value as job (job.id.join())}
            <tr>
              <td class="what">
                {#if job.type === "query"}<code>{job.info.query || "a query"}</code>
                {:else if job.type === "transaction"}
                  <p>Open transaction <code>{job.id[1]}</code></p>
                  <p class="soft figures">{plural(job.info.queries ?? 0, "query", "queries")}, {plural(job.info.changes ?? 0, "uncommitted change")}, idle for {formatSeconds(job.info.idle_sec ?? 0)}</p>
                {:else if job.type === "view_construction"}
                  <p>Building view <strong>{job.info.db}.{job.info.table}</strong></p>
                {:else if job.type === "timers" || job.type === "deliveries"}
                  <Timers info={job.info} />
                {:else if job.type === "table_move"}
                  <p>Moving <strong>{job.info.db}.{job.info.table}</strong></p>
                  {#if job.info.error}<p class="soft"><Message text="The move will be tried again: {job.info.error}" /></p>{/if}
                {:else if job.type === "replica_move"}
                  <p>Moving group {job.info.group} of <strong>{job.info.db}.{job.info.table}</strong> from {job.info.source_server} to {job.info.destination_server}</p>
                  {#if job.info.reason === "healing"}<p class="soft">{job.info.source_server} cannot be reached, so the other replicas provide the data.</p>{/if}
                {:else if job.type === "backfill"}
                  <p>Copying <strong>{job.info.db}.{job.info.table}</strong> {#if job.info.source_server}from {job.info.source_server}{/if} to {job.info.destination_server}</p>
                {:else if job.type === "index_construction"}
                  <span class="row">Building index <strong>{job.info.index}</strong> of {job.info.db}.{job.info.table}</span>
                {:else}{job.type.replaceAll("_", " ")}{/if}
                {#if job.info.progress !== undefined}<progress class="progress" max="1" value={job.info.progress ?? 0} aria-label="Progress"></progress>{/if}
              </td>
              {#if isAlone === false}<td class="soft">{job.servers.join(", ")}</td>{/if}
              <td>
                {job.info.user ?? ""}
                {#if job.info.client_address}<span class="faint figures">{job.info.client_address}:{job.info.client_port}</span>{/if}
              </td>
              <td class="number">{job.info.memory_bytes === undefined ? "" : formatBytes(job.info.memory_bytes)}</td>
              <td class="number">{job.duration_sec === null ? "" : formatSeconds(job.duration_sec)}</td>
              <td class="number">
                {#if stoppable && job.type === "query"}
                  <button class="button danger" type="button" onclick={() => kill(job)}><OctagonX />Stop</button>
                {:else if stoppable && job.type === "transaction"}
                  <button class="button danger" type="button" onclick={() => kill(job)}><Undo />Roll back</button>
                {:else if stoppable && job.type === "table_move"}
                  <button class="button danger" type="button" onclick={() => kill(job)}><Undo />Cancel move</button>
                {/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {/if}
  </div>
{/if}

<style>
  .empty {
    padding: var(--space-6);
    text-align: center;
  }

  .what {
    min-width: 240px;
  }

  .what p {
    overflow-wrap: anywhere;
  }

  .what > code {
    display: -webkit-box;
    overflow: hidden;
    overflow-wrap: anywhere;
    -webkit-box-orient: vertical;
    -webkit-line-clamp: 4;
    line-clamp: 4;
  }
</style>

<script lang="ts">
  import OctagonX from "@lucide/svelte/icons/octagon-x";
  import { run, write } from "../api/client";
  import { reql, SYSTEM_DATABASE, systemTable } from "../api/reql";
  import type { Json } from "../api/types";
  import Loading from "../components/Loading.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { formatBytes, formatSeconds } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";

  interface Job {
    id: [string, string];
    type: string;
    duration_sec: number | null;
    info: {
      query?: string;
      user?: string;
      client_address?: string;
      client_port?: number;
      memory_bytes?: number;
      db?: string;
      table?: string;
      index?: string;
      source_server?: string;
      destination_server?: string;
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

  async function kill(job: Job): Promise<void> {
    try {
      await write(reql`${systemTable("jobs")}.get(${job.id as Json}).delete()`);
      toasts.say("The query is being stopped.");
      await jobs.refresh();
    } catch (error) {
      toasts.fail(error);
    }
  }
</script>

<PollFailure poll={jobs} what="the jobs of the server" />
{#if jobs.loading}
  <Loading />
{:else if jobs.value && !jobs.failure}
  <div class="card scroll-x">
    {#if jobs.value.length === 0}
      <p class="empty soft">Nothing is running. Long queries, index builds and backfills appear here. You can stop queries.</p>
    {:else}
      <table class="table">
        <thead><tr><th>Job</th><th>User</th><th class="number">Memory</th><th class="number">Runs for</th><th><span class="unseen">Actions</span></th></tr></thead>
        <tbody>
          {#each jobs.value as job (job.id.join())}
            <tr>
              <td class="what">
                {#if job.type === "query"}<code>{job.info.query || "a query"}</code>
                {:else if job.type === "backfill"}
                  <p>Copying <strong>{job.info.db}.{job.info.table}</strong> {#if job.info.source_server}from {job.info.source_server}{/if} to {job.info.destination_server}</p>
                {:else if job.type === "index_construction"}
                  <span class="row">Building index <strong>{job.info.index}</strong> of {job.info.db}.{job.info.table}</span>
                {:else}{job.type.replaceAll("_", " ")}{/if}
                {#if job.info.progress !== undefined}<progress class="progress" max="1" value={job.info.progress ?? 0} aria-label="Progress"></progress>{/if}
              </td>
              <td>
                {job.info.user ?? ""}
                {#if job.info.client_address}<span class="faint figures">{job.info.client_address}:{job.info.client_port}</span>{/if}
              </td>
              <td class="number">{job.info.memory_bytes === undefined ? "" : formatBytes(job.info.memory_bytes)}</td>
              <td class="number">{job.duration_sec === null ? "" : formatSeconds(job.duration_sec)}</td>
              <td class="number">
                {#if job.type === "query" && session.may("write", { database: SYSTEM_DATABASE, table: "jobs" })}
                  <button class="button danger" type="button" onclick={() => kill(job)}><OctagonX />Stop</button>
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

  .what code {
    display: -webkit-box;
    overflow: hidden;
    overflow-wrap: anywhere;
    -webkit-box-orient: vertical;
    -webkit-line-clamp: 4;
    line-clamp: 4;
  }
</style>

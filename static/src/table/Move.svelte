<script lang="ts">
  import { write } from "../api/client";
  import { reql, SYSTEM_DATABASE, systemTable } from "../api/reql";
  import Message from "../components/Message.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import type { TableName } from "./edits";
  import type { MoveJob } from "./shards";

  let { place, job, onchange }: { place: TableName; job: MoveJob; onchange: () => void } = $props();

  async function cancel(): Promise<void> {
    try {
      const { deleted } = await write(reql`${systemTable("jobs")}.get(${job.id}).delete()`);
      toasts.say(deleted === 0 ? "The move had already ended." : "The move is being cancelled.");
      onchange();
    } catch (error) {
      toasts.fail(error);
    }
  }
</script>

<section class="card stack" aria-label="Move">
  <div class="row">
    <p class="figures">The table is moving: {Math.floor(job.info.progress * 100)} % copied.</p>
    {#if session.may("config", place) && session.may("write", { database: SYSTEM_DATABASE, table: "jobs" })}
      <button class="button danger" type="button" onclick={cancel}>Cancel move</button>
    {/if}
  </div>
  <progress class="progress" max="1" value={job.info.progress} aria-label="Progress"></progress>
  {#if job.info.error}<p class="notice warn" role="alert"><Message text="The move will be tried again: {job.info.error}" /></p>{/if}
</section>

<style>
  section {
    padding: var(--space-4);
  }

  .row {
    flex-wrap: wrap;
    justify-content: space-between;
  }
</style>

<script lang="ts" module>
  import type { Json } from "../api/types";

  /** The `info` of a job of the type `timers` or `deliveries`. */
  export interface TimersInfo {
    db?: string;
    table?: string;
    function?: string | null;
    schedule?: { cron: string; zone: string };
    deliver?: { to: string };
    waiting?: number | null;
    paused?: boolean;
    next_at?: { epoch_time: number } | null;
    failing?: number;
    failures?: { key: Json; attempts: number; error: string; retry_in_sec: number }[];
    error?: string | null;
  }
</script>

<script lang="ts">
  import Message from "../components/Message.svelte";
  import { formatDate, formatSeconds, plural } from "../lib/format";

  let { info }: { info: TimersInfo } = $props();

  const next = $derived(info.next_at ? `Next at ${formatDate(new Date(info.next_at.epoch_time * 1000))}` : "No later timer is set");
  const outlook = $derived(info.deliver ? `${plural(info.waiting ?? 0, "row")} waiting` : next);
</script>

{#if info.schedule}
  <p>Running <strong>{info.db}.{info.function}</strong> by the schedule <code>{info.schedule.cron}</code> in {info.schedule.zone}</p>
{:else if info.deliver}
  <p>Delivering <strong>{info.db}.{info.table}</strong> to <code>{info.deliver.to}</code></p>
{:else}
  <p>Timers of <strong>{info.db}.{info.table}</strong> call <code>{info.function}</code></p>
{/if}
<p class="soft figures">{info.paused ? "Paused" : outlook}{info.failing ? `, ${info.failing.toLocaleString()} failing` : ""}</p>
{#if info.error}<p class="soft"><Message text={info.error} /></p>{/if}
{#each info.failures ?? [] as failure (JSON.stringify(failure.key))}
  <p class="soft failure">
    {#if !info.schedule}Row <code>{JSON.stringify(failure.key)}</code>:{/if}
    {plural(failure.attempts, "attempt")}, the next {failure.retry_in_sec > 0 ? `in ${formatSeconds(failure.retry_in_sec)}` : "now"}.
    <Message text={failure.error} />
  </p>
{/each}

<style>
  p {
    overflow-wrap: anywhere;
  }

  .failure {
    margin-top: var(--space-2);
  }
</style>

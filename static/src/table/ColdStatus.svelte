<script lang="ts">
  import Flame from "@lucide/svelte/icons/flame";
  import Snowflake from "@lucide/svelte/icons/snowflake";
  import { run } from "../api/client";
  import { reql, systemTable } from "../api/reql";
  import type { Json } from "../api/types";
  import Failure from "../components/Failure.svelte";
  import { formatBytes, formatMoment, plural } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { momentOf } from "../lib/values";

  let { id }: { id: string } = $props();

  /** A row of `rethinkdb.cold_status`. */
  interface Status {
    storage: string | null;
    hot_rows: number;
    cold_rows: number;
    cold_bytes: number;
    files: number;
    last_flush: Json;
    error: string | null;
  }

  const PERIOD_MS = 3000;

  const status = new Poll(() => run<Status | null>(reql`${systemTable("cold_status")}.get(${id})`), PERIOD_MS);
</script>

{#if status.value}
  {@const { storage, hot_rows, cold_rows, cold_bytes, files, last_flush, error } = status.value}
  {@const flushed = momentOf(last_flush)}
  <ul class="soft figures" class:stale={status.stale} aria-label="Cold tier">
    <li><Flame />{plural(hot_rows, "hot row")}</li>
    <li><Snowflake />{plural(cold_rows, "cold row")}{files > 0 ? ` in ${plural(files, "file")}, ${formatBytes(cold_bytes)}` : ""}</li>
    {#if storage}<li>Storage <code>{storage}</code></li>{/if}
    <li>{#if flushed}Last flush <time datetime={flushed.toISOString()}>{formatMoment(flushed)}</time>{:else}Not flushed yet{/if}</li>
  </ul>
  {#if error}<Failure error="Flushes are waiting. {error}" />{/if}
{/if}
{#if status.failure}<Failure error="The numbers of hot and cold rows could not be read. {status.failure}" />{/if}

<style>
  ul,
  li {
    display: flex;
    align-items: center;
    gap: var(--space-1);
  }

  ul {
    flex-wrap: wrap;
    column-gap: var(--space-4);
  }

  ul {
    margin-top: var(--space-1);
    overflow-wrap: anywhere;
  }

  li :global(svg) {
    width: 14px;
    height: 14px;
  }
</style>

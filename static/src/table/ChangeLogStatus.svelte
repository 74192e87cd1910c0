<script lang="ts">
  import { run } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import type { Json } from "../api/types";
  import Failure from "../components/Failure.svelte";
  import { formatBytes, formatMoment, plural } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { momentOf } from "../lib/values";
  import type { TableName } from "./edits";

  let { place }: { place: TableName } = $props();

  /** The field `change_log` of `rethinkdb.table_status`. */
  interface Status {
    bytes: number;
    changes: number;
    earliest: string;
    latest: string;
    oldest_time: Json;
  }

  const PERIOD_MS = 3000;

  const status = new Poll(() => run<Status | null>(reql`${tableQuery(place.database, place.table)}.status()("change_log").default(null)`), PERIOD_MS);
</script>

{#if status.value}
  {@const { bytes, changes, earliest, latest, oldest_time } = status.value}
  {@const oldest = momentOf(oldest_time)}
  <dl class="figures" class:stale={status.stale}>
    <dt>Size</dt><dd>{plural(changes, "change")}, {formatBytes(bytes)}</dd>
    {#if oldest}<dt>Oldest change</dt><dd><time datetime={oldest.toISOString()}>{formatMoment(oldest)}</time></dd>{/if}
    <dt>Earliest position</dt><dd><code>{earliest}</code></dd>
    <dt>Latest position</dt><dd><code>{latest}</code></dd>
  </dl>
{/if}
{#if status.failure && !status.denied}<Failure error="The size of the log could not be read. {status.failure}" />{/if}

<style>
  dl {
    display: grid;
    grid-template-columns: auto 1fr;
    column-gap: var(--space-3);
  }

  dt {
    color: var(--ink-soft);
  }

  dd {
    overflow-wrap: anywhere;
  }
</style>

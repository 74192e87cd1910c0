<script lang="ts">
  import { run } from "../api/client";
  import { reql, systemTable, tableQuery } from "../api/reql";
  import { catalog } from "../lib/catalog.svelte";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { conditionOf, type Condition, type ViewStatus } from "./views";

  let { database, table }: { database: string; table: string } = $props();

  const PERIOD_MS = 2000;

  async function fetchCondition(): Promise<Condition | null> {
    const stopped = { type: "stopped_view", info: { db: database, table } };
    const errors = session.sees("current_issues") ? reql`${systemTable("current_issues")}.filter(${stopped})("info")("error").coerceTo("array")` : [];
    const [status, [error]] = await run<[ViewStatus | null, string[]]>(reql`r.expr([${tableQuery(database, table)}.status()("view").default(null), ${errors}])`);
    // Someone else has removed the view.
    if (!status) await catalog.load();
    return status && conditionOf(status, error);
  }

  const condition = new Poll(fetchCondition, PERIOD_MS);
</script>

{#if condition.failure}
  <span class="tag">unknown</span> <span class="soft">{condition.failure}</span>
{:else if condition.value}
  <span class="tag {condition.value.tone}">{condition.value.label}</span>
  {#if condition.value.detail}<span class="soft">{condition.value.detail}</span>{/if}
{/if}

<script lang="ts">
  import { messageOf, run } from "../api/client";
  import { Query } from "../api/reql";
  import type { Json } from "../api/types";
  import Loading from "../components/Loading.svelte";
  import Tree from "../components/Tree.svelte";
  import { adviseOn } from "../jobs/advice";
  import { catalog } from "../lib/catalog.svelte";
  import { href } from "../lib/route";
  import { isDocument } from "../lib/values";
  import Stages from "./Stages.svelte";

  let { query, database }: { query: string; database: string } = $props();

  let plan = $state.raw<Json>(null);
  let failure = $state<string | null>(null);
  const writes = $derived(isDocument(plan) && plan["writes"] === true);
  const tree = $derived(isDocument(plan) ? (plan["plan"] ?? plan) : plan);
  const advice = $derived(isDocument(plan) ? adviseOn(plan, catalog.tables, database) : []);
  const reads = $derived(isDocument(plan) && Array.isArray(plan["reads"]) ? plan["reads"].filter(isDocument) : []);
  const indexes = $derived([...new Set(reads.map(({ index }) => index).filter((index) => typeof index === "string"))]);

  const WAIT_MS = 300;

  // Request the plan when the user pauses typing. The query does not run.
  $effect(() => {
    const asked = query;
    const abort = new AbortController();
    const timer = setTimeout(() => {
      run(new Query(asked), { db: database, explain: true }, abort.signal).then(
        (answer) => {
          plan = answer;
          failure = null;
        },
        (error: unknown) => {
          if (!abort.signal.aborted) failure = messageOf(error);
        },
      );
    }, WAIT_MS);
    return () => {
      clearTimeout(timer);
      abort.abort();
    };
  });
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex -->
<div class="plan" tabindex="0" role="region" aria-label="Plan">
  {#if failure}
    <p class="notice info" role="alert">{failure}</p>
  {:else if plan !== null}
    <p>
      <span class="tag {writes ? 'warn' : ''}">{writes ? "writes" : "reads only"}</span>
      {#each indexes as index (index)}<span class="tag good">uses the index {index}</span>{/each}
    </p>
    {#if isDocument(plan)}<Stages {plan} />{/if}
    {#each advice as { text, rewrite, index }, at (at)}
      <p class="notice info">
        <span>{text} <code>{rewrite}</code> {#if index}<a href={href(["tables", index.database, index.table, "indexes"])}>Indexes of {index.table}</a>{/if}</span>
      </p>
    {/each}
    <details>
      <summary class="soft">All operations</summary>
      <div class="tree"><Tree values={[tree]} label="Plan" /></div>
    </details>
  {:else}
    <Loading />
  {/if}
</div>

<style>
  .plan {
    display: flex;
    flex-direction: column;
    gap: var(--space-3);
    height: 100%;
    padding: var(--space-3);
    overflow: auto;
  }

  .tree {
    height: 320px;
    margin-top: var(--space-2);
    border: 1px solid var(--line);
    border-radius: var(--radius-large);
  }
</style>

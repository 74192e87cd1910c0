<script lang="ts">
  import { messageOf, run } from "../api/client";
  import type { SuggestedIndex } from "../api/plan";
  import { Query } from "../api/reql";
  import type { Document, Json } from "../api/types";
  import Loading from "../components/Loading.svelte";
  import Message from "../components/Message.svelte";
  import Tree from "../components/Tree.svelte";
  import { isDocument } from "../lib/values";
  import IndexSuggestion from "./IndexSuggestion.svelte";
  import Stages from "./Stages.svelte";

  let { query, database }: { query: string; database: string } = $props();

  let plan = $state.raw<Json>(null);
  let suggestions = $state.raw<SuggestedIndex[]>([]);
  let indexesBuilt = $state(0);
  let failure = $state<string | null>(null);
  const writes = $derived(isDocument(plan) && plan["writes"] === true);
  const tree = $derived(isDocument(plan) ? (plan["plan"] ?? plan) : plan);
  const reads = $derived(isDocument(plan) && Array.isArray(plan["reads"]) ? plan["reads"].filter(isDocument) : []);
  const indexes = $derived([...new Set(reads.map(({ index }) => index).filter((index) => typeof index === "string"))]);

  const WAIT_MS = 300;

  // Request the plan when the user pauses typing. The query does not run.
  $effect(() => {
    // A new index changes the plan of the same text.
    void indexesBuilt;

    const asked = query;
    const abort = new AbortController();
    const timer = setTimeout(() => {
      run<Document & { suggested_indexes?: SuggestedIndex[] }>(new Query(asked), { db: database, explain: true }, abort.signal).then(
        (answer) => {
          plan = answer;
          suggestions = answer.suggested_indexes ?? [];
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
    <p class="notice info" role="alert"><Message text={failure} /></p>
  {:else if plan !== null}
    <p>
      <span class="tag {writes ? 'warn' : ''}">{writes ? "writes" : "reads only"}</span>
      {#each indexes as index (index)}<span class="tag good">uses the index {index}</span>{/each}
    </p>
    {#if isDocument(plan)}<Stages {plan} />{/if}
    {#each suggestions as suggestion (suggestion.query)}
      <IndexSuggestion {suggestion} onready={() => indexesBuilt++} />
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

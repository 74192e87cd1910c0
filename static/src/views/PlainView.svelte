<script lang="ts">
  import { onDestroy } from "svelte";
  import { excerptAsStatement } from "../explorer/statements";
  import { SqlRun } from "../sql/run.svelte";
  import SqlResults from "../sql/SqlResults.svelte";

  let { query, database }: { query: string; database: string } = $props();

  const run = new SqlRun();
  // svelte-ignore state_referenced_locally
  void run.start(query, excerptAsStatement(query), database);
  onDestroy(() => run.abort());
</script>

<section aria-label="Rows of the view"><SqlResults {run} /></section>

<style>
  section {
    display: flex;
    flex-direction: column;
    height: 100%;
  }
</style>

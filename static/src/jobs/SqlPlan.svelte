<script lang="ts">
  import Lightbulb from "@lucide/svelte/icons/lightbulb";
  import { readSql } from "../api/sql";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { href } from "../lib/route";
  import { explanationOf, scannedTables } from "../sql/plan";

  /** The plan of one statement, which does not run. */
  let { statement, database }: { statement: string; database: string } = $props();

  const explanation = $derived(explanationOf(statement));

  async function fetchPlan(sql: string): Promise<string[]> {
    const { results } = await readSql(sql, database);
    return results.flatMap(({ rows }) => rows.map(([line]) => line ?? ""));
  }
</script>

{#if "obstacle" in explanation}
  <p class="soft">{explanation.obstacle}</p>
{:else}
  {#await fetchPlan(explanation.sql)}
    <Loading />
  {:then lines}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <pre tabindex="0" role="region" aria-label="Plan">{lines.join("\n")}</pre>
    {#each scannedTables(lines) as table (table)}
      <p class="advice">
        <Lightbulb size={17} />
        <span>
          All rows of <code>{table}</code> are read to test a condition. If it compares a column and few rows match, an index on that column helps.
          {#if catalog.find(database, table)}<a href={href(["tables", database, table, "indexes"])}>Indexes of {table}</a>{/if}
        </span>
      </p>
    {/each}
  {:catch error}
    <Failure {error} />
  {/await}
{/if}

<style>
  pre {
    margin: 0;
    padding: var(--space-2) var(--space-3);
    border: 1px solid var(--line);
    border-radius: var(--radius-large);
    overflow-x: auto;
  }

  .advice {
    display: flex;
    gap: var(--space-3);
    padding: var(--space-2) var(--space-3);
    border-radius: var(--radius-large);
    background: var(--surface-selected);
    overflow-wrap: anywhere;
  }

  .advice :global(svg) {
    flex: none;
    color: var(--accent-ink);
  }

  a {
    text-decoration: underline;
  }
</style>

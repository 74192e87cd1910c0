<script lang="ts">
  import type { TableInfo } from "../lib/catalog.svelte";
  import type { Trigger } from "./declarations";

  let { info }: { info: TableInfo } = $props();

  const triggers = $derived(info.sql?.triggers ?? []);

  function eventsOf({ timing, events, columns, is_for_rows }: Trigger): string {
    const named = events.map((event) => (event === "update" && columns.length > 0 ? `update of ${columns.join(", ")}` : event));
    return `${timing} ${named.join(" or ")}, for each ${is_for_rows ? "row" : "statement"}`;
  }
</script>

{#if triggers.length > 0}
  <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
  <div class="card scroll-x" tabindex="0" role="region" aria-label="Triggers">
    <table class="table">
      <thead><tr><th>Trigger</th><th>Runs</th><th>Condition</th><th>Function</th></tr></thead>
      <tbody>
        {#each triggers as trigger (trigger.name)}
          <tr>
            <td><code>{trigger.name}</code> {#if trigger.state !== "enabled"}<span class="tag">{trigger.state}</span>{/if}</td>
            <td>{eventsOf(trigger)}</td>
            <td>{#if trigger.condition}<code>{trigger.condition}</code>{/if}</td>
            <td><code>{trigger.function.database ? `${trigger.function.database}.` : ""}{trigger.function.name}</code></td>
          </tr>
        {/each}
      </tbody>
    </table>
  </div>
{/if}

{#each info.sql?.functions ?? [] as overload, at (at)}
  <section class="card" aria-label="Function {at + 1}">
    <p>
      <code>({overload.parameters.map(({ name }, position) => name || `$${position + 1}`).join(", ")})</code>
      <span class="tag">{overload.language}</span>
      <span class="tag">{overload.stability}</span>
      {#if overload.is_definer}<span class="tag accent">with the rights of {overload.owner}</span>{/if}
    </p>
    <pre>{overload.body.trim()}</pre>
  </section>
{/each}

<style>
  .card {
    margin-bottom: var(--space-4);
  }

  section {
    padding: var(--space-4);
  }

  pre {
    margin: var(--space-2) 0 0;
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
</style>

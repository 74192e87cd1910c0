<script lang="ts">
  import { printLimits } from "../file/file";
  import type { TableInfo } from "../lib/catalog.svelte";
  import { href } from "../lib/route";
  import { defaultOf, type ForeignKey } from "./declarations";

  let { info }: { info: TableInfo } = $props();

  const primary = $derived(info.key_columns ?? [info.primary_key]);

  function actionsOf({ on_delete, on_update }: ForeignKey): string {
    const actions = [`on delete ${on_delete}`, `on update ${on_update}`].filter((action) => !action.endsWith("restrict"));
    return actions.join(", ").replaceAll("_", " ");
  }
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex -->
<div class="card scroll-x" tabindex="0" role="region" aria-label="Declared columns">
  <table class="table">
    <thead><tr><th>Column</th><th>Type</th><th>Constraints</th><th>Default</th><th>Refers to</th></tr></thead>
    <tbody>
      {#each info.columns ?? [] as column (column.name)}
        {@const initial = defaultOf(info, column)}
        {@const generated = info.sql?.columns?.[column.name]?.generated}
        {@const limits = printLimits(column)}
        <tr>
          <td><code>{column.name}</code></td>
          <td><code>{column.type}</code></td>
          <td>
            {#if primary.includes(column.name)}<span class="tag accent">primary key</span>{/if}
            {#if column.nullable === false}<span class="tag">NOT NULL</span>{/if}
            {#if limits}<span class="tag">{limits}</span>{/if}
            {#each info.unique_keys?.filter(({ columns }) => columns.includes(column.name)) ?? [] as { columns }, at (at)}
              <span class="tag">unique{columns.length > 1 ? ` (${columns.join(", ")})` : ""}</span>
            {/each}
          </td>
          <td>
            {#if generated}<span class="tag">generated</span> <code>{generated}</code>
            {:else if initial !== null}<code>{initial}</code>{/if}
          </td>
          <td>
            {#each info.foreign_keys?.filter(({ columns }) => columns.includes(column.name)) ?? [] as key (key.name)}
              <div>
                <a href={href(["tables", key.db ?? info.db, key.table, "schema"])}>{key.db ? `${key.db}.` : ""}{key.table}.{key.references[key.columns.indexOf(column.name)]}</a>
                <span class="soft">{actionsOf(key)}</span>
              </div>
            {/each}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
</div>

<style>
  .card {
    margin-bottom: var(--space-4);
  }

  td {
    white-space: nowrap;
  }

  a {
    text-decoration: underline;
  }
</style>

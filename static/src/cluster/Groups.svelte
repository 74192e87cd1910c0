<script lang="ts">
  import { formatCount } from "../lib/format";
  import type { Group } from "./groups";

  let { groups }: { groups: Group[] } = $props();

  const TABLES_SHOWN = 4;
  const STATES: Record<Group["state"], [label: string, tone: string, meaning: string]> = {
    ready: ["Ready", "good", "All replicas are ready"],
    degraded: ["Degraded", "warn", "It works, but a replica is not ready"],
    unavailable: ["Unavailable", "bad", "It has no leader"],
    moving: ["Moving", "warn", "Its servers are changing"],
    filling: ["Filling", "warn", "A table is being copied into it"],
  };
</script>

<section class="card" aria-label="Groups">
  <header><h2>Groups</h2></header>
  <table class="table figures">
    <thead>
      <tr><th>Group</th><th>State</th><th class="detail">Tables</th><th>Replicas</th><th class="number" title="Of all its tables">Rows</th></tr>
    </thead>
    <tbody>
      {#each groups as group (group.id)}
        {@const [label, tone, meaning] = STATES[group.state]}
        <tr>
          <td>{group.id}</td>
          <td><span class="tag {tone}" title={meaning}>{label}</span></td>
          <td class="detail">
            {group.tables.slice(0, TABLES_SHOWN).map((table) => (table.includes(".") ? table : `${group.db}.${table}`)).join(", ")}
            {#if group.tables.length > TABLES_SHOWN}and {formatCount(group.tables.length - TABLES_SHOWN)} more{/if}
          </td>
          <td>
            <ul>
              {#each new Set([...group.replicas, ...group.ready_replicas]) as server (server)}
                <li>
                  {server}
                  {#if server === group.leader}<span class="tag accent">leader</span>
                  {:else if group.leader !== null && !group.ready_replicas.includes(server)}<span class="tag warn">not ready</span>{/if}
                </li>
              {/each}
            </ul>
          </td>
          <td class="number">{group.rows === null ? "unknown" : formatCount(group.rows)}</td>
        </tr>
      {/each}
    </tbody>
  </table>
</section>

<style>
  ul {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 2px var(--space-4);
  }

  li,
  td.detail {
    white-space: normal;
    overflow-wrap: anywhere;
  }

  @media (width < 560px) {
    .detail {
      display: none;
    }

    .table th,
    .table td {
      padding-inline: var(--space-2);
    }
  }
</style>

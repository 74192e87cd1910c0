<script lang="ts">
  import type { RemoteBackups } from "../api/backups";
  import { formatBytes, formatZonedDate } from "../lib/format";

  let { backups }: { backups: RemoteBackups } = $props();
</script>

<section class="card" aria-label="Backups at {backups.server}">
  <header><h2>On the server {backups.server}</h2></header>
  <p class="soft">These backups are on the disk of a server that does not lead now. To restore one, run <code>photondb restore DIRECTORY</code> on its machine.</p>
  <ul>
    {#each backups.sets as set (set.name)}
      <li>
        <strong class="figures">{formatZonedDate(new Date(set.first_ms))}</strong>
        {#if set.problems.length > 0 || set.verification?.problems.length}<span class="tag bad">damaged</span>
        {:else if set.verification}<span class="tag good">verified</span>{/if}
        <span class="soft figures">up to {formatZonedDate(new Date(set.last_ms))}, {formatBytes(set.bytes)}</span>
        <code>{set.directory}</code>
      </li>
    {/each}
  </ul>
</section>

<style>
  p,
  li {
    padding: var(--space-3) var(--space-4);
  }

  li {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-1) var(--space-3);
    align-items: center;
    border-top: 1px solid var(--line);
  }

  li code {
    flex-basis: 100%;
    overflow-wrap: anywhere;
  }
</style>

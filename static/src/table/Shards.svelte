<script lang="ts">
  import Loading from "../components/Loading.svelte";
  import { formatCount } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import type { TableName } from "./edits";
  import { fetchLayout } from "./shards";

  let { place }: { place: TableName } = $props();

  const PERIOD_MS = 2000;
  /** The colours of replica states. All other states are temporary, and shown as warnings. */
  const TONES: Record<string, string> = { ready: "good", disconnected: "bad" };

  const poll = new Poll(() => fetchLayout(place), PERIOD_MS);
  /** Undefined while the server does not respond, so that no outdated states are shown. */
  const layout = $derived(poll.failure ? undefined : poll.value);
</script>

<div class="page stack">
  {#if poll.failure}<p class="notice" role="alert">{poll.failure}</p>{/if}
  {#if poll.loading}
    <Loading />
  {:else if layout?.shards.length === 1}
    <p class="soft">This table has one shard, so every server stores all of its documents.</p>
  {:else if layout}
    <p class="soft">Each shard is a range of primary keys. Its documents are stored on the servers of its replicas.</p>
    {#if !layout.available}<p class="notice" role="alert">No reachable server has the documents of some shards. Queries that need them fail.</p>{/if}
    <div class="card">
      <table class="table" aria-label="Shards">
        <thead>
          <tr><th class="tight">Shard</th>{#if layout.estimates}<th class="tight number">Estimated documents</th>{/if}<th>Replicas</th></tr>
        </thead>
        <tbody>
          {#each layout.shards as shard, index (index)}
            <tr>
              <td class="figures"><strong>{index + 1}</strong></td>
              {#if layout.estimates}<td class="number">{formatCount(layout.estimates[index] ?? 0)}</td>{/if}
              <td>
                <ul>
                  {#each shard.replicas as { server, state }, position (position)}
                    <li class="row">
                      {server}
                      <span class="tag {TONES[state] ?? "warn"}">{state.replaceAll("_", " ")}</span>
                      {#if shard.primary_replicas.includes(server)}<span class="tag accent">primary</span>{/if}
                    </li>
                  {/each}
                </ul>
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
  {/if}
</div>

<style>
  .tight {
    width: 1%;
  }

  ul {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(min(240px, 100%), 1fr));
    gap: var(--space-2) var(--space-4);
  }

  li {
    flex-wrap: wrap;
    row-gap: 2px;
    overflow-wrap: anywhere;
  }

  @media (width < 560px) {
    .table th,
    .table td {
      padding-inline: var(--space-2);
      white-space: normal;
    }
  }
</style>

<script lang="ts">
  import Groups from "../cluster/Groups.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import { formatCount } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import type { TableName } from "./edits";
  import Move from "./Move.svelte";
  import Partitioning from "./Partitioning.svelte";
  import { fetchLayout, type Placement } from "./shards";

  let { place }: { place: TableName } = $props();

  const PERIOD_MS = 2000;
  /** The colours of replica states. All other states are temporary, and shown as warnings. */
  const TONES: Record<string, string> = { ready: "good", disconnected: "bad" };

  const poll = new Poll(() => fetchLayout(place), PERIOD_MS);
  /** Undefined while the server does not respond, so that no outdated states are shown. */
  const layout = $derived(poll.failure ? undefined : poll.value);
  /** A single server stores the setting, but has no groups. */
  const partition = $derived(layout?.servers === 0 ? null : layout?.placement?.partition);
  let edited = $state.raw<Placement | null>(null);
</script>

<div class="page stack">
  <Failure error={poll.failure} />
  {#if layout?.move}<Move {place} job={layout.move} onchange={() => poll.reload()} />{/if}
  {#if partition}
    <p class="soft">This table is partitioned by a hash of {partition === "key" ? "the primary key" : "the primary key's first element"}. Each shard is a Raft group with its own leader.</p>
  {/if}
  {#if poll.loading}
    <Loading />
  {:else if layout && layout.groups.length > 0}
    {#if layout.groups.some(({ state }) => state === "unavailable")}<p class="notice" role="alert">Some groups have no leader. Queries that need them fail.</p>{/if}
    <Groups groups={layout.groups} />
  {:else if layout?.shards.length === 1 && partition === null}
    <p class="soft">This table has one shard, so every server stores all of its documents.</p>
  {:else if layout?.wholeCopy}
    <p class="soft">{layout.wholeCopy}</p>
  {:else if layout}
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
  {#if layout?.placement && layout.servers !== 0}
    <div><button class="button" type="button" onclick={() => (edited = layout.placement)}>Change partitioning</button></div>
  {/if}
</div>

{#if edited}
  <Partitioning {place} current={edited} servers={poll.value?.servers ?? null} onchange={() => poll.reload()} onclose={() => (edited = null)} />
{/if}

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

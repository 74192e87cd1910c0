<script lang="ts">
  import { describeRedundancy, isNonvoting, lacksLeader, type Member, type Sharding } from "../cluster/redundancy";
  import { manualAddress } from "../manual/address";
  import { formatCount, formatMilliseconds } from "../lib/format";

  let { members, sharding, hasGroups }: { members: Member[]; sharding: Sharding | null; hasGroups: boolean } = $props();

  const STATES: Record<Member["state"], [label: string, tone: string]> = {
    leader: ["Leader", "accent"],
    ready: ["Ready", "good"],
    copying: ["Copying data", "warn"],
    full: ["Disk full", "bad"],
    unreachable: ["Unreachable", "bad"],
  };

  const redundancy = $derived(describeRedundancy(members, sharding, hasGroups));
  const hasShards = $derived(members.some(({ shards }) => (shards ?? 0) > 0));
</script>

<section class="card" aria-label="Servers">
  <header><h2>Servers</h2></header>
  <table class="table figures">
    <thead>
      <tr><th>Name</th><th>State</th>{#if hasShards}<th title="Complete shards of tables that have several">Shards</th>{/if}<th>Changes behind</th><th class="detail">Round trip</th><th class="detail">Address</th></tr>
    </thead>
    <tbody>
      {#each members as member (member.id)}
        {@const [label, tone] = STATES[member.state]}
        <tr>
          <td class="text">{member.name}</td>
          <td><span class="tag {tone}">{label}</span>{#if isNonvoting(member)}{" "}<span class="tag">non-voting</span>{/if}</td>
          {#if hasShards}<td>{member.shards === null ? "unknown" : formatCount(member.shards)}</td>{/if}
          <td>{member.behind === null ? "unknown" : formatCount(member.behind)}</td>
          <td class="detail">{member.round_trip_sec === null ? "–" : formatMilliseconds(member.round_trip_sec * 1000)}</td>
          <td class="detail text"><code>{member.address}</code></td>
        </tr>
      {/each}
    </tbody>
  </table>
  <p class:soft={!lacksLeader(members)}>
    {redundancy.text}
    {#if redundancy.tooSmall}Surviving a failure takes three servers{members.some(isNonvoting) ? " that vote" : ""}: <code>photondb cluster token</code> invites another one.{/if}
    {#if members.some(isNonvoting)}A non-voting server can still <a href={manualAddress("guide/regions.md#non-voting-servers-and-partitions")}>vote and lead in the groups of partitioned tables</a>.{/if}
  </p>
</section>

<style>
  section {
    margin-top: var(--space-4);
  }

  th,
  .text {
    white-space: normal;
  }

  .text {
    overflow-wrap: anywhere;
  }

  p {
    padding: var(--space-3) var(--space-4);
  }

  @media (width < 760px) {
    .detail {
      display: none;
    }
  }

  @media (width < 560px) {
    .table th,
    .table td,
    p {
      padding-inline: var(--space-2);
    }
  }
</style>

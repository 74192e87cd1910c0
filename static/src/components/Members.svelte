<script lang="ts">
  import { formatCount, formatMilliseconds, plural } from "../lib/format";
  import type { Member } from "../pages/dashboard";

  let { members }: { members: Member[] } = $props();

  const STATES: Record<Member["state"], [label: string, tone: string]> = {
    leader: ["Leader", "accent"],
    ready: ["Ready", "good"],
    copying: ["Copying data", "warn"],
    full: ["Disk full", "bad"],
    unreachable: ["Unreachable", "bad"],
  };

  const copies = $derived(members.filter(({ state }) => state === "leader" || state === "ready").length);
  const voters = $derived(members.filter(({ state }) => state !== "copying").length);
  /** How many more servers can fail while a majority remains. */
  const spare = $derived(copies - (Math.floor(voters / 2) + 1));
</script>

<section class="card" aria-label="Servers">
  <header><h2>Servers</h2></header>
  <table class="table figures">
    <thead>
      <tr><th>Name</th><th>State</th><th>Changes behind</th><th class="detail">Round trip</th><th class="detail">Address</th></tr>
    </thead>
    <tbody>
      {#each members as member (member.id)}
        {@const [label, tone] = STATES[member.state]}
        <tr>
          <td class="text">{member.name}</td>
          <td><span class="tag {tone}">{label}</span></td>
          <td>{member.behind === null ? "unknown" : formatCount(member.behind)}</td>
          <td class="detail">{member.round_trip_sec === null ? "–" : formatMilliseconds(member.round_trip_sec * 1000)}</td>
          <td class="detail text"><code>{member.address}</code></td>
        </tr>
      {/each}
    </tbody>
  </table>
  <p class="soft">
    Every table has {copies === 1 ? "a single copy" : `${copies} current copies`}.
    {#if spare > 0}The cluster survives the failure of {plural(spare, "server")}.
    {:else if members.length < 3}Surviving a failure takes three servers: <code>photondb cluster token</code> invites another one.
    {:else}If another server fails, the cluster stops.{/if}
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
</style>

<script lang="ts">
  import { run } from "../api/client";
  import { reql, systemTable } from "../api/reql";
  import Loading from "../components/Loading.svelte";
  import Omissions from "../components/Omissions.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { formatCount, formatSeconds, plural } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { ROWS_MAX } from "./connections";

  /** A row of `rethinkdb.sync_clients`, with its age by the server's clock. */
  interface Replica {
    id: string;
    uid: string | null;
    client_address: string | null;
    server: string;
    state: "loading" | "live";
    tables: string[];
    rows_sent: number;
    mutations: number;
    rejected: number;
    refused_shapes: number;
    age_sec: number;
  }

  const PERIOD_MS = 3000;
  /** With very many replicas, the page keeps a server busy for at most a tenth of the time. */
  const REST = 9;

  const table = systemTable("sync_clients");
  const newest = reql`${table}.orderBy(r.desc("time_connected"), "id").limit(${ROWS_MAX}).merge(row => ({age_sec: r.now().sub(row("time_connected"))}))`;
  const query = reql`r.expr({count: ${table}.count(), rows: ${newest}.coerceTo("array")})`;
  const listing = new Poll(() => run<{ count: number; rows: Replica[] }>(query), PERIOD_MS, { rest: REST });
</script>

<PollFailure poll={listing} what="the list of replicas" />
{#if listing.loading}
  <Loading />
{:else if !listing.denied && listing.value}
  {@const { count, rows } = listing.value}
  <!-- The focus lets the keyboard scroll the table in a narrow window. -->
  <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
  <section class="card scroll-x" aria-label="Connected replicas" tabindex="0">
    <Omissions notes={[count > ROWS_MAX ? `Only the newest ${ROWS_MAX} of ${formatCount(count)} replicas are shown. The system table sync_clients has all of them.` : null]} />
    <table class="table" aria-label="Replicas">
      <thead>
        <tr>
          <th>User</th><th>State</th><th>Tables</th><th>Address</th><th>Server</th>
          <th class="number">Rows sent</th><th class="number">Mutations</th><th class="number">Rejected</th><th class="number">Open for</th>
        </tr>
      </thead>
      <tbody>
        {#each rows as row (row.id)}
          <tr>
            <td>{#if row.uid}<bdi>{row.uid}</bdi>{:else}<span class="soft">visitor</span>{/if}</td>
            <td><span class="tag">{row.state}</span></td>
            <td>{row.tables.join(", ")} {#if row.refused_shapes > 0}<span class="tag">{plural(row.refused_shapes, "shape")} refused</span>{/if}</td>
            <td class="figures">{row.client_address}</td>
            <td class="soft">{row.server}</td>
            <td class="number">{formatCount(row.rows_sent)}</td>
            <td class="number">{formatCount(row.mutations)}</td>
            <td class="number">{formatCount(row.rejected)}</td>
            <td class="number">{formatSeconds(Math.max(row.age_sec, 0))}</td>
          </tr>
        {:else}
          <tr><td colspan="9" class="soft">No replica is connected.</td></tr>
        {/each}
      </tbody>
    </table>
  </section>
{/if}

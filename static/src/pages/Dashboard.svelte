<script module lang="ts">
  import Message from "../components/Message.svelte";
  import { Series } from "../lib/series";

  const SPAN_S = 180;
  /** The version is `rethinkdb 2.4.4 (PhotonDB 0.1.0)`, because drivers expect one of RethinkDB. */
  const PRODUCT = /\((.*)\)/;
  /** After a longer time without a response, the lines have a gap. */
  const GAP_S = 5;

  // Keep the series while other pages are visible.
  const series = new Series(2, SPAN_S * 2, GAP_S);
</script>

<script lang="ts">
  import CircleCheck from "@lucide/svelte/icons/circle-check";
  import Plug from "@lucide/svelte/icons/plug";
  import TriangleAlert from "@lucide/svelte/icons/triangle-alert";
  import Groups from "../cluster/Groups.svelte";
  import { lacksLeader, NO_LEADER } from "../cluster/redundancy";
  import Access from "../components/Access.svelte";
  import Members from "../components/Members.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import Tour from "../components/Tour.svelte";
  import ConnectDialog from "../connect/ConnectDialog.svelte";
  import { currentTarget } from "../connect/target";
  import Load from "../history/Load.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { quantile } from "../lib/metrics";
  import { formatBytes, formatCount, formatMilliseconds, formatMoment, formatSeconds, formatShort } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { momentOf } from "../lib/values";
  import { diskBytes } from "../table/sizes";
  import { describeServers, fetchSnapshot, REMEDIES, type Metered } from "./dashboard";

  const PERIOD_MS = 1000;
  const MEGABYTE = 1024 * 1024;

  let connecting = $state(false);
  let columns = $state.raw(series.columns());

  const SYNC_MEANING =
    "Writes with hard durability wait until the disk has stored them. Writes are faster if one query inserts many documents, if several connections write, or with soft durability.";
  /** Number of responses from which latencies are calculated. */
  const LATENCY_LOOKS = 10;
  let looks: Metered[] = [];
  let latency_ms = $state.raw<{ median: number; tail: number } | null>(null);
  /** The mean time that the disk needs to store writes; null if there were none. */
  let sync_ms = $state<number | null>(null);

  function measure(metered: Metered): void {
    looks = [...looks, metered].slice(-LATENCY_LOOKS - 1);
    const first = looks[0] ?? metered;
    const median = quantile(first.durations, metered.durations, 0.5);
    const tail = quantile(first.durations, metered.durations, 0.99);
    const syncs = metered.syncs - first.syncs;
    sync_ms = syncs > 0 ? ((metered.sync_s - first.sync_s) / syncs) * 1000 : null;
    latency_ms = median === null || tail === null ? null : { median: median * 1000, tail: tail * 1000 };
  }

  const poll = new Poll(async () => {
    const snapshot = await fetchSnapshot();
    if (snapshot.metered) measure(snapshot.metered);
    series.add(Date.now() / 1000, session.sees("stats") ? [snapshot.reads, snapshot.writes] : []);
    columns = series.columns();
    return snapshot;
  }, PERIOD_MS);

  /** The last response; undefined while the server does not respond, so that no outdated figures are shown. */
  const now = $derived(poll.failure ? undefined : poll.value);
  const started = $derived(momentOf(now?.status?.process.time_started));
  const cache_max_bytes = $derived((now?.status?.process.cache_size_mb ?? 0) * MEGABYTE);
  const hitRate = $derived(
    now?.metered && now.metered.cache_reads > 0 ? Math.floor((now.metered.cache_hits / now.metered.cache_reads) * 100) : null,
  );
  /** The figures from `stats`; undefined if the user may not read it. */
  const figures = $derived(session.sees("stats") ? now : undefined);
  const connections = $derived(now?.metered?.connections ?? figures?.connections);
  const seesIssues = $derived(session.sees("current_issues"));
  /** What stands in place of a list that is not known. */
  const unknown = $derived(poll.failure ? "Unknown while the server does not answer." : now ? "You may not read this." : "Loading…");
  const critical = $derived(now?.issues.some((issue) => issue.critical) ?? false);
  const hasIssues = $derived((now?.issues.length ?? 0) > 0);
  /** The browser has reached the server under this name, which the name of its machine does not promise. */
  const address = $derived.by(() => {
    const { address, ports } = currentTarget("");
    return ports["driver"] && `${address.hostname}:${ports["driver"].port}`;
  });
  const servers = $derived(now && describeServers(now));
</script>

{#snippet issues()}
  <section class="card" aria-label="Issues">
    <header><h2>Issues</h2></header>
    {#each now?.issues ?? [] as issue (issue.id)}
      {@const remedy = REMEDIES[issue.type]}
      <div class="issue" class:critical={issue.critical}>
        <TriangleAlert />
        <div>
          <strong>{issue.type.replaceAll("_", " ")}</strong>
          <p class="soft"><Message text={issue.description} />{#if remedy} <a href={remedy.page}>{remedy.label}</a>{/if}</p>
        </div>
      </div>
    {:else}
      {#if now && seesIssues}<p class="fine"><CircleCheck />No issues.</p>
      {:else}<p class="fine soft">{unknown}</p>{/if}
    {/each}
  </section>
{/snippet}

<div class="page">
  <header>
    <div>
      <h1>{session.server.name}</h1>
      <p class="soft figures">
        {#if now?.status}
          {PRODUCT.exec(now.status.process.version)?.[1] ?? now.status.process.version}{#if started}, up for {formatSeconds((Date.now() - started.getTime()) / 1000)}{/if}{#if address}, drivers at <code>{address}</code>{/if}{#if servers}, {servers}{/if}
        {:else}&nbsp;{/if}
      </p>
    </div>
    <span class="spacer"></span>
    {#if poll.failure && !poll.denied}
      <span class="tag bad"><span class="dot"></span>Unknown</span>
    {:else if now && now.issues.length > 0}
      <span class="tag {critical ? "bad" : "warn"}"><span class="dot"></span>{now.issues.length} {now.issues.length === 1 ? "issue" : "issues"}</span>
    {:else if now && seesIssues}
      <span class="tag good"><span class="dot"></span>Healthy</span>
    {/if}
    <button class="button" type="button" onclick={() => (connecting = true)}><Plug />Connect</button>
  </header>

  {#if poll.denied}
    <Access />
  {:else}
    <PollFailure {poll} what="the status of the server" />
    {#if now && now.members.length > 0 && lacksLeader(now.members)}<p class="notice urgent" role="alert">{NO_LEADER}</p>{/if}
    {#if hasIssues}<div class="urgent">{@render issues()}</div>{/if}
    <Tour tables={catalog.tables.length} />

    <div class="tiles figures">
      <div class="tile card"><span>Reads / s</span><strong class="reads">{figures ? formatShort(figures.reads) : "–"}</strong><small>documents</small></div>
      <div class="tile card"><span>Writes / s</span><strong class="writes">{figures ? formatShort(figures.writes) : "–"}</strong>
        <small title={SYNC_MEANING}>{!now || sync_ms === null ? "documents" : `disk: ${formatMilliseconds(sync_ms)}`}</small></div>
      <div class="tile card"><span>Queries / s</span><strong>{figures ? formatShort(figures.queries) : "–"}</strong><small>{figures ? `${formatCount(figures.active)} running, using ${formatBytes(figures.query_memory_bytes)} of memory` : "queries"}</small></div>
      <div class="tile card">
        <span>Latency</span><strong>{now && latency_ms ? formatMilliseconds(latency_ms.median) : "–"}</strong>
        <small>{now && latency_ms ? `99 %: ${formatMilliseconds(latency_ms.tail)}` : "median"}</small>
      </div>
      <div class="tile card"><span>Connections</span><strong>{connections === undefined ? "–" : formatCount(connections)}</strong><small>{figures?.connections ? `${formatCount(figures.connections)} from drivers` : figures ? "none from drivers" : "open now"}</small></div>
      <div class="tile card"><span>Feeds</span><strong>{now?.metered ? formatCount(now.metered.feeds) : "–"}</strong><small>live queries</small></div>
      <div class="tile card">
        <span>Cache{#if hitRate !== null}, {hitRate} % hits{/if}</span><strong>{now?.storage ? formatBytes(now.storage.cache_bytes) : "–"}</strong>
        <small>{now?.status ? `of ${formatBytes(cache_max_bytes)}` : "in use"}</small>
        <progress class="progress" max={cache_max_bytes || 1} value={now?.storage?.cache_bytes ?? 0} aria-label="Cache in use"></progress>
      </div>
      <div class="tile card"><span>Disk</span><strong>{now?.storage ? formatBytes(diskBytes(now.storage)) : "–"}</strong><small>{now?.storage ? `log: ${formatBytes(now.storage.metadata_bytes)}` : "data and log"}</small></div>
    </div>

    {#if now && now.members.length > 0}<Members members={now.members} sharding={now.sharding} hasGroups={now.groups.length > 0} />{/if}
    {#if now && now.groups.length > 0}<div class="groups"><Groups groups={now.groups} /></div>{/if}

    <Load {columns} span_s={SPAN_S} />

    <div class="columns" class:single={hasIssues}>
      {#if !hasIssues}{@render issues()}{/if}
      <section class="card" aria-label="Recent log">
        <header><h2>Recent log</h2><span class="spacer"></span><a href="#/logs">All messages</a></header>
        <ul>
          {#each poll.value?.logs ?? [] as message (JSON.stringify(message.id))}
            {@const moment = momentOf(message.timestamp)}
            <li>
              <time class="faint figures">{moment ? formatMoment(moment) : ""}</time>
              <span class="level {message.level}">{message.level}</span>
              <span class="message">{#if poll.value?.members.length}<span class="soft">{message.server}:</span>{" "}{/if}{message.message}</span>
            </li>
          {:else}<li class="soft none">{now && session.sees("logs") ? "No messages since the start." : unknown}</li>{/each}
        </ul>
      </section>
    </div>
  {/if}
</div>
{#if connecting}<ConnectDialog onclose={() => (connecting = false)} />{/if}

<style>
  .urgent {
    margin-bottom: var(--space-4);
  }

  .groups {
    margin-top: var(--space-4);
  }

  .tiles {
    display: grid;
    grid-template-columns: repeat(4, minmax(0, 1fr));
    gap: var(--space-3);
  }

  .tile {
    display: flex;
    flex-direction: column;
    min-width: 0;
    padding: 10px var(--space-3);
  }

  .tile span,
  .tile small {
    color: var(--ink-soft);
    font-size: var(--text-small);
  }

  .tile strong {
    font-size: var(--text-figure);
    font-weight: 600;
    letter-spacing: -0.02em;
    line-height: 1.35;
    white-space: nowrap;
  }

  .tile .progress {
    margin-top: 6px;
    height: 4px;
  }

  .reads {
    color: var(--reads);
  }

  .writes {
    color: var(--writes);
  }

  .columns {
    display: grid;
    grid-template-columns: minmax(0, 1fr) minmax(0, 2fr);
    gap: var(--space-4);
    align-items: start;
  }

  .columns.single {
    grid-template-columns: minmax(0, 1fr);
  }

  .issue,
  .fine {
    display: flex;
    gap: var(--space-2);
    padding: var(--space-3) var(--space-4);
  }

  .issue :global(svg),
  .fine :global(svg) {
    flex: none;
    width: 16px;
    height: 16px;
    margin-top: 2px;
  }

  .issue :global(svg) {
    color: var(--warn);
  }

  .issue.critical :global(svg) {
    color: var(--bad);
  }

  .fine :global(svg) {
    color: var(--good);
  }

  ul {
    display: grid;
    grid-template-columns: auto auto minmax(0, 1fr);
  }

  li {
    display: grid;
    grid-column: 1 / -1;
    grid-template-columns: subgrid;
    gap: var(--space-3);
    align-items: baseline;
    padding: 6px var(--space-4);
    border-bottom: 1px solid var(--line);
    font-size: var(--text-small);
  }

  li:last-child {
    border-bottom: 0;
  }

  .none {
    display: block;
  }

  .level {
    color: var(--ink-soft);
  }

  .level.warn {
    color: var(--warn);
  }

  .level.error {
    color: var(--bad);
  }

  .message {
    overflow-wrap: anywhere;
  }

  @media (width >= 1300px) {
    .tiles {
      grid-template-columns: repeat(8, minmax(0, 1fr));
    }
  }

  @media (width < 900px) {
    .columns {
      grid-template-columns: minmax(0, 1fr);
    }
  }

  @media (width < 760px) {
    .tiles {
      grid-template-columns: repeat(2, minmax(0, 1fr));
    }
  }
</style>

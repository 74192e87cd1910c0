<script lang="ts">
  import RefreshCw from "@lucide/svelte/icons/refresh-cw";
  import { messageOf, run } from "../api/client";
  import { Query, reql, tableQuery } from "../api/reql";
  import type { Json } from "../api/types";
  import { calendarOf, type Calendar } from "../chart/calendar";
  import Graph from "../chart/Graph.svelte";
  import Loading from "../components/Loading.svelte";
  import Message from "../components/Message.svelte";
  import Omissions from "../components/Omissions.svelte";
  import { formatCount, formatSeconds, plural } from "../lib/format";
  import { momentOf } from "../lib/values";
  import type { TableName } from "./edits";
  import { ordersBy, type IndexStatus } from "./indexes";
  import { seriesFields, stepFor } from "./series";

  interface Props {
    place: TableName;
    /** Some documents, which show the fields. */
    sample: readonly Json[];
    indexes: readonly IndexStatus[];
    /** The number of documents. */
    count: number;
  }

  let { place, sample, indexes, count }: Props = $props();

  const DAY_S = 86_400;
  const SPANS: [string, number | null][] = [["Hour", 3600], ["Day", DAY_S], ["Week", 7 * DAY_S], ["Month", 30 * DAY_S], ["Year", 365 * DAY_S], ["All", null]];
  /** The years 1 and 9999. */
  const [FIRST_TIME_S, LAST_TIME_S] = [-62_135_596_800, 253_402_300_799];
  const METHODS = ["avg", "min", "max", "sum", "count", "first", "last"];
  /** A larger table is only read completely if the user wants it. */
  const UNASKED_ROWS_MAX = 100_000;

  /** A plot with the names of its fields, which the user may have changed since. */
  interface Plot {
    points: [number, number][];
    calendar: Calendar;
    time: string;
    value: string;
    step_s: number;
    /** Number of documents without a time, and of those in the time span without a number. */
    timeless: number;
    valueless: number;
  }

  const fields = $derived(seriesFields(sample));
  let chosen = $state({ time: "", value: "", method: "avg" });
  let span_s = $state<number | null>(null);
  const time = $derived(fields.times.includes(chosen.time) ? chosen.time : fields.times[0]);
  const value = $derived(fields.numbers.includes(chosen.value) ? chosen.value : fields.numbers[0]);
  const index = $derived(time === undefined ? undefined : indexes.find((status) => ordersBy(status, time))?.index);
  let wanted = $state(false);
  const allowed = $derived(wanted || index !== undefined || count <= UNASKED_ROWS_MAX);
  let plot = $state.raw<Plot | null>(null);
  let failure = $state<string | null>(null);
  let rounds = $state(0);

  $effect(() => {
    void rounds;
    if (time === undefined || value === undefined || !allowed) return;
    plot = failure = null;
    const leaving = new AbortController();
    load(time, value, chosen.method, span_s, leaving.signal).then(
      (loaded) => !leaving.signal.aborted && ([plot, failure] = [loaded, null]),
      (error: unknown) => !leaving.signal.aborted && ([plot, failure] = [null, messageOf(error)]),
    );
    return () => leaving.abort();
  });

  async function load(time: string, value: string, method: string, span_s: number | null, signal: AbortSignal): Promise<Plot> {
    const table = tableQuery(place.database, place.table);
    // Some documents may have another value than a time.
    const times = index
      ? reql`${table}.between(r.epochTime(${FIRST_TIME_S}), r.epochTime(${LAST_TIME_S}), {index: ${index}})`
      : reql`${table}.filter(r.row(${time}).typeOf().eq("PTYPE<TIME>"))`;
    const end = (order: string): Query =>
      index ? reql`${times}.orderBy({index: ${new Query(`r.${order}`)}(${index})}).nth(0)` : reql`${times}.${new Query(order === "asc" ? "min" : "max")}(${time})`;
    const ends = await run<[number, number] | null>(reql`[${end("asc")}(${time}).toEpochTime(), ${end("desc")}(${time}).toEpochTime()].default(null)`, {}, signal);
    if (ends === null) return { points: [], calendar: calendarOf([]), time, value, step_s: 0, timeless: 0, valueless: 0 };
    const [first, last] = ends;
    const start = span_s === null ? first : Math.max(last - span_s, first);
    const step_s = stepFor(last - start);
    const from = reql`r.epochTime(${start})`;
    const rows = index ? reql`${table}.between(${from}, r.epochTime(${LAST_TIME_S}), {index: ${index}})` : reql`${times}.filter(r.row(${time}).ge(${from}))`;
    const type = reql`r.row(${value}).default(null).typeOf()`;
    const numbers = reql`${rows}.filter(${type}.eq("NUMBER"))`;
    const [found, timeless, valueless] = await run<[{ time: Json; value: number | null }[], number, number]>(
      reql`[
        ${numbers}.resample(${time}, ${value}, ${step_s}, {method: ${method}}).coerceTo("array"),
        ${table}.count().sub(${times}.count()),
        ${rows}.filter(${type}.ne("NUMBER")).count()
      ]`,
      {},
      signal,
    );
    const points = found.flatMap(({ time: at, value }): [number, number][] => (value === null ? [] : [[momentOf(at)?.getTime() ?? 0, value]]));
    return { points, calendar: calendarOf(found.map(({ time: at }) => at)), time, value, step_s, timeless, valueless };
  }
</script>

<div class="series">
  <div class="choices">
    <label class="row"><span class="soft">Show</span>
      <select class="input" aria-label="Value" value={value ?? ""} onchange={(event) => (chosen.value = event.currentTarget.value)}>
        {#each fields.numbers as name (name)}<option value={name}>{name}</option>{/each}
      </select>
    </label>
    <select class="input" aria-label="Method" bind:value={chosen.method}>
      {#each METHODS as method (method)}<option>{method}</option>{/each}
    </select>
    <label class="row"><span class="soft">by</span>
      <select class="input" aria-label="Time" value={time ?? ""} onchange={(event) => (chosen.time = event.currentTarget.value)}>
        {#each fields.times as name (name)}<option value={name}>{name}</option>{/each}
      </select>
    </label>
    <div class="segments" role="group" aria-label="Time span">
      {#each SPANS as [label, seconds] (label)}<button type="button" aria-pressed={span_s === seconds} onclick={() => (span_s = seconds)}>{label}</button>{/each}
    </div>
    <button class="button quiet icon" type="button" aria-label="Reload" title="Reload" onclick={() => (rounds += 1)}><RefreshCw /></button>
    <p class="soft" role="status">{#if plot && plot.points.length > 0}One point every {formatSeconds(plot.step_s)}{/if}</p>
  </div>
  {#if failure}<p class="notice" role="alert"><Message text={failure} /></p>{/if}
  {#if fields.numbers.length === 0}<p class="notice info">The documents have no times and numbers.</p>
  {:else if !allowed}
    <p class="notice info">
      <span>Without an index on <code>{time}</code>, all {formatCount(count)} documents have to be read.</span>
      <button class="button" type="button" onclick={() => (wanted = true)}>Read them</button>
    </p>
  {:else if plot?.points.length === 0}<p class="notice info">There are no values in this time.</p>
  {:else if plot}
    <Omissions
      notes={[
        plot.timeless > 0 ? `Left out: ${plural(plot.timeless, "document")} without a time in “${plot.time}”.` : null,
        plot.valueless > 0 ? `Left out: ${plural(plot.valueless, "document")} without a number in “${plot.value}”.` : null,
      ]}
    />
    <div class="canvas"><Graph shape="line" series={[{ label: "", points: plot.points }]} calendar={plot.calendar} names={[plot.time, plot.value]} /></div>
  {:else if !failure}
    <Loading />
  {/if}
</div>

<style>
  .series {
    display: flex;
    flex-direction: column;
    height: 100%;
  }

  select {
    width: auto;
    max-width: 200px;
  }

  .canvas {
    flex: 1;
    min-height: 0;
    padding: 0 var(--space-3) var(--space-3);
  }

  .notice {
    margin: var(--space-2) var(--space-3);
  }
</style>

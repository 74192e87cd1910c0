<script lang="ts">
  import type { Json } from "../api/types";
  import Omissions from "../components/Omissions.svelte";
  import { formatCount, plural } from "../lib/format";
  import { fieldOf } from "../lib/values";
  import Bars from "./Bars.svelte";
  import { calendarOf } from "./calendar";
  import { barsOf, binsOf, COMBINATIONS, fieldsOf, SERIES_MAX, seriesOf, tableOf, type Chart, type ChartKind } from "./chart";
  import Graph from "./Graph.svelte";
  import { suggest } from "./suggestion";

  /** `missing` is a sentence about the rows of the result that are not in `rows`. */
  let { rows, missing }: { rows: readonly Json[]; missing: string | null } = $props();

  const KINDS: [ChartKind, string][] = [["bars", "Bars"], ["line", "Line"], ["points", "Points"], ["histogram", "Histogram"]];

  const table = $derived(tableOf(rows));
  const fields = $derived(fieldsOf(table));
  const suggested = $derived(suggest(table, fields));
  /** The user's changes to the suggested chart. */
  let changes = $state.raw<Partial<Chart>>({});
  const chart = $derived.by(() => {
    if (!suggested) return null;
    const chosen = { ...suggested, ...changes };
    return chosen.series === chosen.x ? { ...chosen, series: null } : chosen;
  });
  const along = $derived(fields.filter(({ type }) => chart?.kind === "bars" || type !== "text"));
  const measures = $derived(fields.filter(({ type }) => type === "number"));

  const bars = $derived(chart?.kind === "bars" ? barsOf(table, chart) : null);
  const bins = $derived(chart?.kind === "histogram" ? binsOf(table, chart) : []);
  const hasSeries = $derived(chart?.kind === "line" || chart?.kind === "points");
  const series = $derived(chart && hasSeries ? seriesOf(table, chart) : []);
  const isTime = $derived(fields.find(({ name }) => name === chart?.x)?.type === "time");
  const calendar = $derived(chart && isTime ? calendarOf(table.map((row) => fieldOf(row, chart.x))) : null);
  const splitting = $derived(fields.filter(({ name, type }) => type !== "time" && name !== chart?.x && name !== chart?.y));
  const notes = $derived.by(() => {
    const undrawn = table.length - (bars?.rows ?? bins.reduce((sum, { count }) => sum + count, 0) + series.reduce((sum, { points }) => sum + points.length, 0));
    const names = [...new Set([chart?.x, chart?.kind === "histogram" ? null : chart?.y])].filter((name) => typeof name === "string");
    return [
      missing,
      undrawn > 0 ? `Left out: ${formatCount(undrawn)} of ${plural(table.length, "row")} without a usable value in ${names.map((name) => `“${name}”`).join(" or ")}.` : null,
      bars && bars.left_out > 0 ? `Only the ${bars.bars.length} highest of ${formatCount(bars.bars.length + bars.left_out)} bars are shown.` : null,
      series.length > SERIES_MAX ? `Only the ${SERIES_MAX} longest of ${formatCount(series.length)} series are shown.` : null,
    ];
  });

  function choose(kind: ChartKind): void {
    const needsNumber = kind !== "bars";
    const isText = fields.find(({ name }) => name === chart?.x)?.type === "text";
    const x = needsNumber && isText ? fields.find(({ type }) => type !== "text")?.name : chart?.x;
    const needsMeasure = kind === "line" || kind === "points";
    const y = needsMeasure ? (chart?.y ?? measures.find(({ name }) => name !== x)?.name ?? null) : (chart?.y ?? null);
    changes = { ...changes, kind, y, ...(x === undefined ? {} : { x }) };
  }

  const isPossible = (kind: ChartKind): boolean =>
    kind === "bars" || (kind === "histogram" ? fields.some(({ type }) => type !== "text") : measures.length > 0 && fields.filter(({ type }) => type !== "text").length > 1);
</script>

{#if chart}
  <div class="chart">
    <div class="choices">
      <div class="segments" role="group" aria-label="Kind of chart">
        {#each KINDS as [kind, label] (kind)}
          <button type="button" aria-pressed={chart.kind === kind} disabled={!isPossible(kind)} onclick={() => choose(kind)}>{label}</button>
        {/each}
      </div>
      {#if chart.kind !== "histogram"}
        <label class="row"><span class="soft">of</span>
          <select class="input" aria-label="Measured field" bind:value={() => chart.y, (y) => (changes = { ...changes, y })}>
            {#if chart.kind === "bars"}<option value={null}>number of rows</option>{/if}
            {#each measures as { name } (name)}<option value={name}>{name}</option>{/each}
          </select>
        </label>
      {/if}
      <label class="row"><span class="soft">{chart.kind === "histogram" ? "of" : "by"}</span>
        <select class="input" aria-label="Field along the chart" value={chart.x} onchange={(event) => (changes = { ...changes, x: event.currentTarget.value })}>
          {#each along as { name } (name)}<option value={name}>{name}</option>{/each}
        </select>
      </label>
      {#if chart.kind !== "histogram" && (splitting.length > 0 || typeof chart.series === "string")}
        <label class="row"><span class="soft">split by</span>
          <select class="input" aria-label="Field of the series" bind:value={() => chart.series ?? null, (series) => (changes = { ...changes, series })}>
            <option value={null}>nothing</option>
            {#each fields.filter((field) => splitting.includes(field) || field.name === chart.series) as { name } (name)}<option value={name}>{name}</option>{/each}
          </select>
        </label>
      {/if}
      {#if bars?.hasNamesakes && chart.y !== null}
        <label class="row"><span class="soft">showing</span>
          <select class="input" aria-label="Rows with the same name" bind:value={() => chart.combination ?? null, (combination) => (changes = { ...changes, combination })}>
            <option value={null}>each row</option>
            {#each Object.keys(COMBINATIONS) as name (name)}<option value={name}>the {name}</option>{/each}
          </select>
        </label>
      {/if}
    </div>
    <Omissions {notes} />
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <div class="canvas" tabindex="0" role="region" aria-label="Chart">
      {#if chart.kind === "bars"}
        <Bars label="{chart.y ?? 'rows'} by {chart.x}" bars={bars?.bars ?? []} />
      {:else}
        <Graph shape={chart.kind} names={[chart.x, chart.kind === "histogram" ? "rows" : (chart.y ?? "")]} series={series.slice(0, SERIES_MAX)} {bins} {calendar} />
      {/if}
    </div>
  </div>
{:else}
  <div class="empty">
    <p class="soft">These rows cannot be drawn. A chart needs numbers, times, or names that repeat, for example after <code>.group("city").count()</code>.</p>
  </div>
{/if}

<style>
  .chart {
    display: flex;
    flex-direction: column;
    height: 100%;
  }

  .segments button:disabled {
    cursor: default;
    opacity: 0.45;
  }

  label span {
    white-space: nowrap;
  }

  select {
    max-width: 200px;
  }

  .canvas {
    flex: 1;
    min-height: 0;
    padding: var(--space-2) var(--space-3) var(--space-3);
    overflow: auto;
  }

  .empty {
    display: grid;
    place-items: center;
    height: 100%;
    padding: var(--space-5);
    text-align: center;
  }
</style>

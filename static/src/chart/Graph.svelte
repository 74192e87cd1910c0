<script lang="ts">
  import type uPlot from "uplot";
  import { formatNumber } from "../lib/format";
  import { printMoment, timeOptions, zoneName, type Calendar } from "./calendar";
  import Canvas from "./Canvas.svelte";
  import { aligned, type Bin, type Series } from "./chart";
  import { areWhole, AXIS_PX, numberAxis, widthOfLabels, type Drawing, type Look } from "./look";

  interface Props {
    shape: "line" | "points" | "histogram";
    series: Series[];
    bins?: Bin[];
    /** Present if the horizontal axis is time, in milliseconds. */
    calendar: Calendar | null;
    /** The names of the horizontal and the vertical axis. */
    names: [string, string];
  }

  let { shape, series, bins = [], calendar, names }: Props = $props();

  /** When the colours are used up, they repeat with dashes and rings. */
  const COLOURS = ["--accent", "--writes", "--reads", "--code-atom", "--good", "--ink-soft"];
  /** Maximum number of points on a line that are marked. */
  const MARKED_MAX = 60;
  const DAY_MS = 86_400_000;

  let height_px = $state(0);
  const drawn = $derived(shape === "histogram" ? [{ label: "", points: bins.map(({ from, to, count }): [number, number] => [(from + to) / 2, count]) }] : series);
  const columns = $derived(aligned(drawn));

  const colourAt = (position: number): string => COLOURS[position % COLOURS.length] ?? "";
  const print = (at: number): string => (calendar ? printMoment(at, calendar) : Number.isInteger(at) ? String(at) : formatNumber(at));

  /** A single position needs a range around it, and the outer dates need room for their marks. */
  function roomBeside(first: number, last: number): number {
    if (first === last) return calendar ? DAY_MS : Math.abs(first) || 1;
    return calendar?.hasOnlyDates ? DAY_MS / 8 : 0;
  }

  /** Leaves out the points that others cover, because drawing is slow. */
  function visiblePoints(plot: uPlot, column: number): number[] {
    const places = new Map<string, number>();
    plot.data[0].forEach((at, index) => {
      const value = plot.data[column]?.[index];
      if (value != null) places.set(`${plot.valToPos(at, "x") >> 1} ${plot.valToPos(value, "y") >> 1}`, index);
    });
    return [...places.values()];
  }

  function styleOf({ library, colour }: Look, position: number): uPlot.Series {
    const stroke = colour(colourAt(position));
    if (shape === "histogram") return { fill: stroke, width: 0, paths: library.paths.bars?.({ size: [1, Infinity], gap: 1 }), points: { show: false } };

    const isRepeated = position >= COLOURS.length;
    const points = { size: 6, width: 1, stroke, fill: isRepeated ? colour("--surface") : stroke };
    if (shape === "points") return { stroke, paths: () => null, points: { ...points, show: true, filter: visiblePoints } };
    return { stroke, width: 2, spanGaps: true, dash: isRepeated ? [3, 3] : [], points: { ...points, show: (drawn[position]?.points.length ?? 0) <= MARKED_MAX } };
  }

  function draw(look: Look): Drawing {
    const { library, axis } = look;
    const time = calendar && timeOptions(look, calendar);
    const zone = calendar && zoneName(calendar);
    const values = drawn.flatMap(({ points }) => points.map(([, value]) => value));
    const across = (_: uPlot, min: number, max: number): uPlot.Range.MinMax => {
      if (shape === "histogram") return [bins[0]?.from ?? 0, bins.at(-1)?.to ?? 1];
      const [first = min, last = max] = [columns[0][0], columns[0].at(-1)];
      const room = roomBeside(first, last);
      return [first - room, last + room];
    };
    // The axis begins at zero unless all values are far from it.
    const up = (_: uPlot, min: number, max: number): uPlot.Range.MinMax => {
      const isFar = shape !== "histogram" && min > max / 2 && min < max;
      return isFar ? library.rangeNum(min, max, 0.1, true) : library.rangeNum(Math.min(min, 0), Math.max(max, 0), 0.1, true);
    };

    return {
      ...time?.chart,
      // Half of the last label extends beyond the axis.
      padding: [12, 36, 0, 0],
      scales: { x: { time: time !== null, range: across }, y: { range: up } },
      axes: [
        { ...axis, space: 80, ...(time?.axis ?? numberAxis({ isWhole: areWhole(columns[0]) })), size: AXIS_PX, grid: { show: false }, label: zone ? `${names[0]} (${zone})` : names[0], labelSize: 18 },
        { ...axis, ...numberAxis({ isWhole: areWhole(values) }), size: widthOfLabels, label: names[1], labelSize: 18 },
      ],
      series: [{}, ...drawn.map((_, position) => styleOf(look, position))],
    };
  }
</script>

<div class="graph">
  {#if drawn.length > 1}
    <ul aria-label="Series">
      {#each drawn as { label }, position (position)}<li style:--colour="var({colourAt(position)})" class:dashed={position >= COLOURS.length}>{label}</li>{/each}
    </ul>
  {/if}
  <div class="room" bind:clientHeight={height_px}>
    {#if columns[0].length > 0}
      <Canvas label="{names[1]} by {names[0]}" {columns} {draw} {height_px}>
        {#snippet pointed(index)}
          {@const bin = shape === "histogram" ? bins[index] : undefined}
          {bin ? `${print(bin.from)} – ${print(bin.to)}` : print(columns[0][index] ?? 0)}
          {#each drawn as { label }, position (position)}
            {@const value = columns[position + 1]?.[index]}
            {#if value != null}<span>{label || names[1]} <strong>{formatNumber(value)}</strong></span>{/if}
          {/each}
        {/snippet}
      </Canvas>
    {/if}
  </div>
</div>

<style>
  .graph {
    display: flex;
    flex-direction: column;
    height: 100%;
  }

  ul {
    display: flex;
    flex-wrap: wrap;
    gap: 0 var(--space-4);
    font-size: var(--text-small);
  }

  li::before {
    display: inline-block;
    width: 16px;
    margin-right: 6px;
    border-top: 3px solid var(--colour);
    vertical-align: middle;
    content: "";
  }

  li.dashed::before {
    border-top-style: dotted;
  }

  .room {
    flex: 1 1 0;
    min-height: 150px;
    overflow: hidden;
  }
</style>

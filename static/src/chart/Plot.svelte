<script lang="ts">
  import type uPlot from "uplot";
  import { formatShort } from "../lib/format";
  import Canvas from "./Canvas.svelte";
  import { AXIS_PX, widthOfLabels, type Drawing, type Look } from "./look";

  /** Lines up to the present, by the clock of the browser. */
  interface Props {
    label: string;
    /** Times in seconds, then a column for each line. */
    columns: uPlot.AlignedData;
    /** Names of the lines, and the CSS properties with their colours. */
    lines: { name: string; colour: string }[];
    /** Length of the time axis in seconds. */
    span_s: number;
    /** Writes a value for the axis and beside the pointer. */
    format?: (value: number) => string;
    /** The value at the top of the axis if all others are smaller. */
    top?: number;
    height_px?: number;
    /** Whether each value holds until the next one. The axis then fits the values, which may be negative, and ignores `top`. */
    stepped?: boolean;
  }

  let { label, columns, lines, span_s, format = formatShort, top = 5, height_px = 190, stepped = false }: Props = $props();

  const LEAST_SPAN_S = 30;
  /** With a longer axis, times have no seconds. */
  const HOUR_S = 3600;
  /** Distances between the labels of a longer axis. */
  const MINUTES = [1, 5, 10, 30, 60, 120, 180, 240, 360].map((minutes) => minutes * 60);

  const clock = (time_s: number): string => new Date(time_s * 1000).toLocaleTimeString("en-GB").slice(0, span_s > HOUR_S ? 5 : 8);

  /** At the beginning, the available data fill the width. */
  function shownTimes({ data: [times] }: uPlot): uPlot.Range.MinMax {
    const now = times.at(-1) ?? 0;
    const shown_s = Math.min(Math.max(now - (times[0] ?? now), LEAST_SPAN_S), span_s);
    return [now - shown_s, now];
  }

  function draw({ library, colour, axis }: Look): Drawing {
    return {
      // Half of the last label extends beyond the axis.
      padding: [10, 28, 0, 0],
      scales: {
        x: { range: shownTimes },
        y: { range: (_, min, max) => (stepped ? library.rangeNum(min ?? 0, max ?? 0, 0.1, true) : [0, Math.max((max ?? 0) * 1.15, top)]) },
      },
      axes: [
        { ...axis, ...(span_s > HOUR_S ? { incrs: MINUTES } : {}), size: AXIS_PX, grid: { show: false }, values: (_, times) => times.map(clock), space: 90 },
        { ...axis, size: stepped ? widthOfLabels : format === formatShort ? 44 : 62, values: (_, values) => values.map(format) },
      ],
      series: [
        {},
        ...lines.map(({ name, colour: property }) => ({
          label: name,
          stroke: colour(property),
          fill: colour(`${property}-soft`),
          ...(stepped ? { paths: library.paths.stepped?.({ align: 1, alignGaps: 1 }) } : {}),
          width: 2,
          points: { show: false },
        })),
      ],
    };
  }
</script>

<Canvas {label} {columns} {draw} {height_px}>
  {#snippet pointed(index)}
    {clock(columns[0][index] ?? 0)}
    {#each lines as { name }, line (name)}
      {@const value = columns[line + 1]?.[index]}
      <span>{name} <strong>{value == null ? "–" : format(value)}</strong></span>
    {/each}
  {/snippet}
</Canvas>

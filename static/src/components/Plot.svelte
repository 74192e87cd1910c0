<script lang="ts">
  import uPlot from "uplot";
  import { untrack } from "svelte";
  import { colourOf } from "../lib/colours";
  import { formatShort } from "../lib/format";
  import { theme } from "../lib/theme.svelte";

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

  /** The approximate width of a digit on an axis. */
  const DIGIT_PX = 7;
  const LEAST_SPAN_S = 30;
  /** With a longer axis, times have no seconds. */
  const HOUR_S = 3600;
  /** Distances between the labels of a longer axis. */
  const MINUTES = [1, 5, 10, 30, 60, 120, 180, 240, 360].map((minutes) => minutes * 60);
  let plot: uPlot | undefined;
  /** The index of the values at the pointer. */
  let pointed = $state<number | null>(null);
  const values = $derived(pointed === null ? [] : lines.map(({ name }, line) => ({ name, value: columns[line + 1]?.[pointed ?? 0] })));

  const clock = (time_s: number): string => new Date(time_s * 1000).toLocaleTimeString("en-GB").slice(0, span_s > HOUR_S ? 5 : 8);

  const widthOfLabels = (_: uPlot, labels: string[] | null): number => (Math.max(...(labels ?? []).map(({ length }) => length), 2) + 3) * DIGIT_PX;

  function attach(host: HTMLElement): () => void {
    // The canvas contains the colours, so a change of the theme needs a new plot.
    void theme.dark;
    const made = untrack(() => new uPlot(options(host), columns, host));
    plot = made;
    const observer = new ResizeObserver(() => made.setSize({ width: host.clientWidth, height: height_px }));
    observer.observe(host);
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }

  $effect(() => {
    plot?.setData(columns, false);
    const now = columns[0].at(-1) ?? 0;
    // At the beginning, let the available data fill the width.
    const shown_s = Math.min(Math.max(now - (columns[0][0] ?? now), LEAST_SPAN_S), span_s);
    plot?.setScale("x", { min: now - shown_s, max: now });
  });

  function options(host: HTMLElement): uPlot.Options {
    const colour = (name: string): string => colourOf(host, name);
    const font = `11px ${getComputedStyle(host).fontFamily}`;
    const axis = { stroke: colour("--ink-faint"), font, ticks: { show: false }, grid: { stroke: colour("--line"), width: 1 } };
    return {
      width: host.clientWidth,
      height: height_px,
      legend: { show: false },
      cursor: { y: false, points: { size: 7 } },
      hooks: { setCursor: [({ cursor }) => (pointed = cursor.idx ?? null)] },
      // Half of the last label extends beyond the axis.
      padding: [10, 28, 0, 0],
      scales: { y: { range: (_, min, max) => (stepped ? uPlot.rangeNum(min ?? 0, max ?? 0, 0.1, true) : [0, Math.max((max ?? 0) * 1.15, top)]) } },
      axes: [
        { ...axis, ...(span_s > HOUR_S ? { incrs: MINUTES } : {}), size: 26, grid: { show: false }, values: (_, times) => times.map(clock), space: 90 },
        { ...axis, size: stepped ? widthOfLabels : format === formatShort ? 44 : 62, values: (_, values) => values.map(format) },
      ],
      series: [
        {},
        ...lines.map(({ name, colour: property }) => ({
          label: name,
          stroke: colour(property),
          fill: colour(`${property}-soft`),
          ...(stepped ? { paths: uPlot.paths.stepped?.({ align: 1, alignGaps: 1 }) } : {}),
          width: 2,
          points: { show: false },
        })),
      ],
    };
  }
</script>

<div class="frame">
  <div class="plot" role="img" aria-label={label} style:height="{height_px}px" {@attach attach}></div>
  {#if pointed !== null && columns[0][pointed] !== undefined}
    <p class="pointed figures">
      {clock(columns[0][pointed] ?? 0)}
      {#each values as { name, value } (name)}<span>{name} <strong>{value == null ? "–" : format(value)}</strong></span>{/each}
    </p>
  {/if}
</div>

<style>
  .frame {
    position: relative;
  }

  .pointed {
    position: absolute;
    top: 0;
    right: 0;
    display: flex;
    gap: var(--space-3);
    padding: 2px var(--space-2);
    border-radius: var(--radius);
    background: var(--surface-raised);
    box-shadow: var(--shadow);
    color: var(--ink-soft);
    font-size: var(--text-small);
    pointer-events: none;
  }

  .pointed strong {
    color: var(--ink);
    font-weight: 600;
  }

  .plot {
    min-width: 0;
    overflow: hidden;
  }
</style>

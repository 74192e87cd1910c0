<script lang="ts">
  import type uPlot from "uplot";
  import { formatNumber } from "../lib/format";
  import Canvas from "./Canvas.svelte";
  import type { Bar } from "./chart";
  import { areWhole, AXIS_PX, numberAxis, type Drawing, type Look } from "./look";

  /** The names and values are a list, which can be read and copied. The bars are drawn between them. */
  let { label, bars }: { label: string; bars: readonly Bar[] } = $props();

  const ROW_PX = 24;

  const values = $derived(bars.map(({ value }) => value));
  const isWhole = $derived(areWhole(values));
  // Negative values are a series of their own, for their colour.
  const columns = $derived<uPlot.AlignedData>([
    values.map((_, at) => at),
    values.map((value) => (value < 0 ? null : value)),
    values.map((value) => (value < 0 ? value : null)),
  ]);

  function draw({ library, colour, axis }: Look): Drawing {
    const style = { width: 0, paths: library.paths.bars?.({ size: [0.7, 16] }), points: { show: false } };
    return {
      // Half of the outer labels extends beyond the axis.
      padding: [0, 16, 0, 16],
      scales: {
        x: { time: false, ori: 1, dir: -1, range: ({ data }) => [-0.5, data[0].length - 0.5] },
        y: { ori: 0, range: (_, min, max) => (min === 0 && max === 0 ? [0, 1] : [Math.min(min, 0), Math.max(max, 0)]) },
      },
      axes: [{ show: false }, { ...axis, ...numberAxis({ isWhole }), side: 2, size: AXIS_PX, space: 70 }],
      series: [{}, { ...style, fill: colour("--accent") }, { ...style, fill: colour("--writes") }],
    };
  }
</script>

{#if bars.length > 0}
  <div class="bars">
    <ul style:grid-auto-rows="{ROW_PX}px">
      {#each bars as { key, label: name, value } (key)}
        <li>
          <span class="label" title={name}>{name || "(empty)"}</span>
          <span class="figures value">{formatNumber(value)}</span>
        </li>
      {/each}
    </ul>
    <div class="track"><Canvas {label} {columns} {draw} height_px={bars.length * ROW_PX + AXIS_PX} /></div>
  </div>
{/if}

<style>
  .bars {
    display: grid;
    grid-template-columns: fit-content(35%) minmax(80px, 1fr) auto;
    max-width: 1000px;
  }

  ul,
  li {
    display: grid;
    grid-column: 1 / -1;
    grid-template-columns: subgrid;
    align-items: center;
  }

  ul {
    grid-row: 1;
    align-self: start;
  }

  .label {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .track {
    grid-area: 1 / 2;
  }

  .value {
    grid-column: 3;
    text-align: right;
  }
</style>

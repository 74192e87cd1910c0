<script lang="ts">
  import { formatDate, formatMark, formatNumber } from "../lib/format";
  import { ticks, type Series } from "./chart";

  interface Props {
    shape: "line" | "points" | "histogram";
    series: Series[];
    bins: { from: number; to: number; count: number }[];
    /** Whether the horizontal axis is time, in milliseconds. */
    isTime: boolean;
    names: [string, string];
  }

  let { shape, series, bins, isTime, names }: Props = $props();

  const [LEFT_PX, RIGHT_PX, TOP_PX, BOTTOM_PX] = [56, 16, 26, 30];
  /** A date nearer to the edge would be cut off. */
  const DATE_HALF_PX = 36;
  /** Maximum number of points on a line that are marked. */
  const MARKED_MAX = 60;
  /** Maximum number of points that are elements with a tooltip. More points are drawn as one path. */
  const CIRCLES_MAX = 2000;
  /** When the colours are used up, they repeat with dashes. */
  const COLOURS = ["--accent", "--writes", "--reads", "--code-atom", "--good", "--ink-soft"];
  let width_px = $state(600);
  let height_px = $state(300);

  const points = $derived(series.flatMap((each) => each.points));
  const across = $derived(shape === "histogram" ? bins.flatMap(({ from, to }) => [from, to]) : points.map(([x]) => x));
  const up = $derived(shape === "histogram" ? bins.map(({ count }) => count) : points.map(([, y]) => y));
  const [left, right] = $derived(rangeOf(across));
  // Start the axis at zero unless all values are far from it.
  const [low, high] = $derived.by(() => {
    const [least, most] = rangeOf(up);
    return shape !== "histogram" && least > 0 && least > most / 2 ? [least - (most - least) * 0.05, most] : [Math.min(least, 0), Math.max(most, 0)];
  });
  const x = (value: number): number => LEFT_PX + ((value - left) / (right - left || 1)) * (width_px - LEFT_PX - RIGHT_PX);
  const y = (value: number): number => height_px - BOTTOM_PX - ((value - low) / (high - low || 1)) * (height_px - TOP_PX - BOTTOM_PX);
  const pathOf = ({ points }: Series): string => points.map(([at, value], index) => `${index === 0 ? "M" : "L"}${x(at).toFixed(1)} ${y(value).toFixed(1)}`).join("");
  const dotsOf = ({ points }: Series): string => [...new Set(points.map(([at, value]) => `M${x(at).toFixed(0)} ${y(value).toFixed(0)}h0`))].join("");
  const colourOf = (position: number): string => `var(${COLOURS[position % COLOURS.length]})`;
  const across_ticks = $derived(ticks(left, right, Math.max(Math.floor((width_px - LEFT_PX) / (isTime ? 130 : 90)), 2)).filter((value) => !isTime || x(value) < width_px - DATE_HALF_PX));

  function rangeOf(values: readonly number[]): [number, number] {
    return [values.reduce((least, value) => Math.min(least, value), Infinity), values.reduce((most, value) => Math.max(most, value), -Infinity)];
  }

  const DAY_MS = 86_400_000;
  function label(value: number): string {
    if (!isTime) return formatMark(value);
    const [date = "", time = ""] = formatDate(new Date(value)).split(" ");
    return right - left > 3 * DAY_MS ? date : `${date.slice(5)} ${time.slice(0, 5)}`;
  }
  const exact = (value: number): string => (isTime ? formatDate(new Date(value)) : formatNumber(value));
</script>

<div class="axes">
{#if series.length > 1}
  <ul aria-label="Series">
    {#each series as { label }, position (position)}<li style:--colour={colourOf(position)} class:dashed={position >= COLOURS.length}>{label}</li>{/each}
  </ul>
{/if}
<div class="frame" bind:clientWidth={width_px} bind:clientHeight={height_px}>
  <svg width={width_px} height={height_px} role="img" aria-label="{names[1]} by {names[0]}">
    {#each ticks(low, high) as value (value)}
      <line class="grid" x1={LEFT_PX} x2={width_px - RIGHT_PX} y1={y(value)} y2={y(value)} />
      <text class="up" x={LEFT_PX - 8} y={y(value)}>{formatMark(value)}</text>
    {/each}
    {#each across_ticks as value (value)}<text class="across" x={x(value)} y={height_px - 10}>{label(value)}</text>{/each}
    <text class="name" x={LEFT_PX} y={14}>{names[1]}</text>
    {#if shape === "histogram"}
      {#each bins as { from, to, count }, index (index)}
        <rect x={x(from) + 0.5} y={y(count)} width={Math.max(x(to) - x(from) - 1, 1)} height={y(0) - y(count)}><title>{exact(from)} – {exact(to)}: {formatNumber(count)}</title></rect>
      {/each}
    {:else}
      {#each series as each, position (position)}
        <g style:--colour={colourOf(position)} class:dashed={position >= COLOURS.length}>
          {#if shape === "line"}<path d={pathOf(each)} />{/if}
          {#if shape === "points" && points.length > CIRCLES_MAX}
            <path class="dots" d={dotsOf(each)} />
          {:else if shape === "points" || points.length <= MARKED_MAX}
            {#each each.points as [at, value], index (index)}
              <circle class={shape} cx={x(at)} cy={y(value)} r={shape === "line" ? 3 : 4}><title>{each.label && `${each.label}, `}{exact(at)}: {formatNumber(value)}</title></circle>
            {/each}
          {/if}
        </g>
      {/each}
    {/if}
  </svg>
</div>
</div>

<style>
  .axes {
    --colour: var(--accent);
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

  .dashed path:not(.dots) {
    stroke-dasharray: 3 3;
  }

  .dashed circle {
    fill: none;
    stroke: var(--colour);
  }

  .frame {
    flex: 1 1 0;
    width: 100%;
    min-height: 200px;
    overflow: hidden;
  }

  svg {
    display: block;
  }

  text {
    fill: var(--ink-soft);
    font-size: 11px;
    font-variant-numeric: tabular-nums;
  }

  .up {
    dominant-baseline: central;
    text-anchor: end;
  }

  .across {
    text-anchor: middle;
  }

  .name {
    font-weight: 600;
  }

  .grid {
    stroke: var(--line);
  }

  path {
    fill: none;
    stroke: var(--colour);
    stroke-linejoin: round;
    stroke-width: 2;
  }

  rect,
  circle {
    fill: var(--colour);
  }

  circle.points {
    fill-opacity: 0.6;
  }

  path.dots {
    stroke-width: 4;
    stroke-linecap: round;
    opacity: 0.6;
  }
</style>

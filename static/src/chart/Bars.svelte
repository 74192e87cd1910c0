<script lang="ts">
  import { formatNumber } from "../lib/format";
  import type { Bar } from "./chart";

  let { bars }: { bars: readonly Bar[] } = $props();
  /** Negative bars extend to the left. */
  const low = $derived(Math.min(...bars.map(({ value }) => value), 0));
  const span = $derived(Math.max(...bars.map(({ value }) => value), 0) - low || 1);
  const percent = (value: number): string => `${(value / span) * 100}%`;
</script>

<ul>
  {#each bars as { key, label, value } (key)}
    <li>
      <span class="label" title={label}>{label || "(empty)"}</span>
      <span class="track"><span class="bar" class:negative={value < 0} style:margin-left={percent(Math.min(value, 0) - low)} style:width={percent(Math.abs(value))}></span></span>
      <span class="figures value">{formatNumber(value)}</span>
    </li>
  {/each}
</ul>

<style>
  ul {
    display: grid;
    grid-template-columns: fit-content(35%) minmax(60px, 1fr) auto;
    gap: 6px var(--space-3);
    max-width: 1000px;
  }

  li {
    display: grid;
    grid-column: 1 / -1;
    grid-template-columns: subgrid;
    align-items: center;
  }

  .label {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .track {
    display: block;
  }

  .bar {
    display: block;
    height: 16px;
    min-width: 1px;
    border-radius: 3px;
    background: var(--accent);
    transition: width 200ms, margin-left 200ms;
  }

  .bar.negative {
    background: var(--writes);
  }

  .value {
    text-align: right;
  }
</style>

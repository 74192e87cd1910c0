<script lang="ts">
  import Omissions from "../components/Omissions.svelte";
  import { formatMoment, formatNumber } from "../lib/format";
  import Bars from "./Bars.svelte";
  import { columnsOf, HISTORY_S, type LiveAggregate } from "./live";
  import Plot from "./Plot.svelte";

  let { aggregate }: { aggregate: LiveAggregate } = $props();

  /** The chart is drawn at this interval, however fast the changes arrive. */
  const PERIOD_MS = 250;
  /** Maximum number of rows in the table of a number. */
  const LISTED_MAX = 100;
  const PLOT_MIN_PX = 160;

  let now_s = $state(Date.now() / 1000);
  let listed = $state(false);
  let height_px = $state(0);
  const { title, grouped } = $derived(aggregate.feed);
  const picture = $derived(aggregate.picture(now_s));
  const print = (value: number | null | undefined): string => (value == null ? "no value" : formatNumber(value));
  const rows = $derived(
    grouped
      ? picture.bars.map(({ key, label, value }) => ({ key, label: label || "(empty)", value }))
      : picture.points.slice(-LISTED_MAX).toReversed().map(([time_s, value]) => ({ key: time_s, label: formatMoment(new Date(time_s * 1000)), value })),
  );
  const isCut = $derived(listed && picture.points.length > LISTED_MAX);

  $effect(() => {
    const timer = setInterval(() => {
      if (!document.hidden) now_s = Date.now() / 1000;
    }, PERIOD_MS);
    return () => clearInterval(timer);
  });
</script>

<div class="live">
  <div class="top">
    <p class="title">
      <span class="soft">{title}</span>
      {#if picture.value !== undefined}<strong class="figures">{print(picture.value)}</strong>{/if}
    </p>
    <div class="segments" role="group" aria-label="Kind of chart">
      <button type="button" aria-pressed={!listed} onclick={() => (listed = false)}>{grouped ? "Bars" : "Line"}</button>
      <button type="button" aria-pressed={listed} onclick={() => (listed = true)}>Values</button>
    </div>
  </div>
  <Omissions notes={[...picture.notes, isCut ? `Only the last ${LISTED_MAX} values are listed.` : null]} />
  <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
  <div class="canvas" tabindex="0" role="region" aria-label="Chart">
    {#if picture.bars.length === 0 && picture.points.length === 0}
      <p class="soft">{grouped ? "There are no groups to draw." : "Waiting for the first value."}</p>
    {:else if listed}
      <table class="table" aria-label={title}>
        <thead><tr><th>{grouped ? "Group" : "Since"}</th><th class="number">Value</th></tr></thead>
        <tbody>
          {#each rows as { key, label, value } (key)}<tr><td>{label}</td><td class="number">{print(value)}</td></tr>{/each}
        </tbody>
      </table>
    {:else if grouped}
      <Bars label={title} bars={picture.bars} />
    {:else}
      <div class="line" bind:clientHeight={height_px}>
        <Plot
          label="{title} over time"
          columns={columnsOf(picture)}
          lines={[{ name: "Value", colour: "--reads" }]}
          span_s={HISTORY_S}
          format={formatNumber}
          height_px={Math.max(height_px, PLOT_MIN_PX)}
          stepped
        />
      </div>
    {/if}
  </div>
</div>

<style>
  .live {
    display: flex;
    flex: 1;
    flex-direction: column;
    min-height: 0;
  }

  .top {
    display: flex;
    align-items: center;
    justify-content: space-between;
    gap: var(--space-3);
    padding: var(--space-2) var(--space-3);
  }

  .title {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 0 var(--space-3);
    overflow-wrap: anywhere;
  }

  .title strong {
    font-size: 1.5rem;
    font-weight: 600;
  }

  .canvas {
    flex: 1;
    min-height: 0;
    padding: var(--space-2) var(--space-3) var(--space-3);
    overflow: auto;
  }

  .line {
    height: 100%;
  }

  table {
    max-width: 640px;
  }

  td:first-child {
    overflow-wrap: anywhere;
  }
</style>

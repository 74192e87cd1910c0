<script lang="ts">
  import { untrack, type Snippet } from "svelte";
  import type uPlot from "uplot";
  import { theme } from "../lib/theme.svelte";
  import { lookOf, type Drawing, type Look } from "./look";

  interface Props {
    label: string;
    /** The horizontal positions in ascending order, then a column for each series. */
    columns: uPlot.AlignedData;
    /** The chart is made anew when a state changes that this function reads. */
    draw: (look: Look) => Drawing;
    height_px: number;
    /** Describes the values at the pointer, whose index it receives. */
    pointed?: Snippet<[index: number]>;
  }

  let { label, columns, draw, height_px, pointed }: Props = $props();

  let library = $state.raw<typeof uPlot>();
  let isMissing = $state(false);
  let plot = $state.raw<uPlot>();
  let width_px = $state(0);
  let index = $state<number | null>(null);

  import("./library").then(
    (loaded) => (library = loaded.default),
    () => (isMissing = true),
  );

  function attach(host: HTMLElement): (() => void) | undefined {
    if (!library) return undefined;
    // The canvas contains the colours, so a change of the theme needs a new plot.
    void theme.dark;

    const options: uPlot.Options = {
      width: host.clientWidth,
      height: untrack(() => height_px),
      legend: { show: false },
      cursor: { show: pointed !== undefined, y: false, points: { size: 7 }, drag: { x: false, y: false } },
      hooks: { setCursor: [({ cursor }) => (index = cursor.idx ?? null)] },
      ...draw(lookOf(library, host)),
    };
    const made = new library(options, untrack(() => columns), host);
    plot = made;
    index = null;
    return () => made.destroy();
  }

  $effect(() => {
    // Columns for other series belong to the next plot.
    if (plot?.series.length === columns.length) plot.setData(columns);
  });

  $effect(() => plot?.setSize({ width: width_px, height: height_px }));
</script>

<div class="frame" bind:clientWidth={width_px}>
  {#if isMissing}
    <p class="notice" role="alert">The chart could not be loaded. The server may have been updated or stopped. Reload the page.</p>
  {:else}
    <div class="plot" role="img" aria-label={label} aria-busy={!plot} style:height="{height_px}px" {@attach attach}></div>
  {/if}
  {#if pointed && index !== null && index < columns[0].length}
    <p class="pointed figures" role="tooltip">{@render pointed(index)}</p>
  {/if}
</div>

<style>
  .frame {
    position: relative;
    min-width: 0;
  }

  .pointed {
    position: absolute;
    top: 0;
    right: 0;
    display: flex;
    flex-wrap: wrap;
    gap: 0 var(--space-3);
    padding: 2px var(--space-2);
    border-radius: var(--radius);
    background: var(--surface-raised);
    box-shadow: var(--shadow);
    color: var(--ink-soft);
    font-size: var(--text-small);
    pointer-events: none;
  }

  .pointed :global(strong) {
    color: var(--ink);
    font-weight: 600;
  }

  /* The size of the canvas follows that of the frame, and must not hold it open. */
  .plot {
    contain: inline-size;
    overflow: hidden;
  }
</style>

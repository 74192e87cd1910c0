<script lang="ts">
  import type uPlot from "uplot";
  import Plot from "../chart/Plot.svelte";
  import { session } from "../lib/session.svelte";
  import Day from "./Day.svelte";
  import { MEASURES, type Measure } from "./day";

  interface Props {
    /** Times in seconds, documents read and documents written per second. */
    columns: uPlot.AlignedData;
    span_s: number;
  }

  let { columns, span_s }: Props = $props();

  const LINES = [
    { name: "Reads", colour: "--reads" },
    { name: "Writes", colour: "--writes" },
  ];

  /** The measure of the last day that is shown; null for the documents of the last minutes. */
  let measure = $state.raw<Measure | null>(null);
</script>

<section class="card" aria-label="Load">
  <header>
    <h2>{measure ? "Last day" : "Documents per second"}</h2>
    {#each measure?.lines ?? LINES as { name, colour } (name)}<span class="legend" style:color="var({colour})"><span class="dot"></span>{name}</span>{/each}
    <span class="spacer"></span>
    {#if session.sees("stats_history")}
      <div class="segments" role="group" aria-label="Period">
        <button type="button" aria-pressed={measure === null} onclick={() => (measure = null)}>Now</button>
        <button type="button" aria-pressed={measure !== null} onclick={() => (measure ??= MEASURES[0] ?? null)}>Last day</button>
      </div>
    {/if}
  </header>
  {#if measure}
    <div class="measures">
      <div class="segments" role="group" aria-label="Measure">
        {#each MEASURES as choice (choice.name)}
          <button type="button" aria-pressed={measure === choice} onclick={() => (measure = choice)}>{choice.name}</button>
        {/each}
      </div>
    </div>
  {/if}
  <div class="canvas">
    {#if measure}
      {#key measure}<Day {measure} />{/key}
    {:else}
      <Plot label="Documents read and written per second, last three minutes" {columns} lines={LINES} {span_s} />
    {/if}
  </div>
</section>

<style>
  section {
    margin: var(--space-4) 0;
  }

  header {
    flex-wrap: wrap;
  }

  .measures {
    padding: var(--space-3) var(--space-3) 0;
    overflow-x: auto;
  }

  .canvas {
    padding: var(--space-2) var(--space-3);
  }

  .legend {
    display: flex;
    align-items: center;
    gap: 6px;
    margin-left: var(--space-2);
    font-size: var(--text-small);
    font-weight: 500;
  }
</style>

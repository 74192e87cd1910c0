<script lang="ts">
  import { run } from "../api/client";
  import Loading from "../components/Loading.svelte";
  import Plot from "../chart/Plot.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Poll } from "../lib/poll.svelte";
  import { columnsOf, dayQuery, type DayRow, type Measure } from "./day";

  let { measure }: { measure: Measure } = $props();

  const PERIOD_MS = 60_000;
  const DAY_S = 86_400;
  // svelte-ignore state_referenced_locally
  const shown = measure;
  const poll = new Poll(async () => columnsOf(await run<DayRow[]>(dayQuery(shown)), shown.lines.length), PERIOD_MS);
</script>

<PollFailure {poll} what="the measurements of the server" />
{#if poll.loading}
  <Loading />
{:else if poll.value && poll.value[0].length > 1}
  <Plot label="{shown.name} of the last day" columns={poll.value} lines={shown.lines} span_s={DAY_S} format={shown.format} top={shown.top} />
{:else if poll.value}
  <p class="soft">The server measures once a minute and keeps the last day. The first line appears two or three minutes after its start.</p>
{/if}

<style>
  p {
    display: grid;
    place-items: center;
    height: 190px;
    padding: var(--space-4);
    text-align: center;
  }
</style>

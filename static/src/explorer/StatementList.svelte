<script lang="ts">
  import { plural } from "../lib/format";
  import type { RunStatus } from "./run.svelte";
  import type { ScriptRun } from "./script.svelte";
  import type { Statement } from "./statements";

  let { script }: { script: ScriptRun } = $props();

  const SHOWN_LENGTH = 80;
  const NOTES: Partial<Record<RunStatus, string>> = { idle: " (not run)", failed: " (failed)", aborted: " (aborted)", live: " (live)" };

  const beginningOf = ({ pieces }: Statement): string => script.text.slice(pieces.at(-1)?.from, pieces.at(-1)?.to).slice(0, SHOWN_LENGTH);
</script>

{#if script.steps.length > 1}
  <div class="choices">
    <select class="input code" aria-label="Statement" bind:value={() => script.shown, (at) => (script.shown = at)}>
      {#each script.steps as { statement, run }, at (statement)}<option value={at}>{at + 1} of {script.steps.length}{NOTES[run.status]}: {beginningOf(statement)}</option>{/each}
    </select>
    {#if script.skipped > 0}<span class="tag warn" role="note">{plural(script.skipped, "statement")} did not run</span>{/if}
  </div>
{/if}

<style>
  .choices {
    padding-bottom: 0;
  }

  select {
    width: auto;
    max-width: 100%;
    text-overflow: ellipsis;
  }
</style>

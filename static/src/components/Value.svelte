<script lang="ts">
  import { markHidden } from "../lib/hidden";
  import type { Printed } from "../lib/values";

  /** A missing value shows nothing. */
  let { value }: { value: Printed | undefined } = $props();
</script>

{#if value}
  <span class="value {value.type}">{#each markHidden(value.text) as { text, isMark }, at (at)}{#if isMark}<span class="mark">{text}</span>{:else}{text}{/if}{/each}</span>
{/if}

<style>
  .mark {
    padding: 0 1px;
    border-radius: 2px;
    background: var(--tag);
    color: var(--ink-soft);
  }

  .value.null {
    color: var(--ink-faint);
    font-style: italic;
  }

  .value.bool {
    color: var(--code-atom);
  }

  .value.number {
    color: var(--code-number);
    font-variant-numeric: tabular-nums;
  }

  .value.time,
  .value.geometry,
  .value.binary {
    color: var(--code-term);
  }

  .value.array,
  .value.object {
    color: var(--ink-soft);
    font-family: var(--font-code);
    font-size: 0.95em;
  }
</style>

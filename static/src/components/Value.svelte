<script lang="ts">
  import type { Json } from "../api/types";
  import { printShort, typeOf } from "../lib/values";

  let { value, length_max = 200, isNumber = false }: { value: Json | undefined; length_max?: number; isNumber?: boolean } = $props();
</script>

{#if value !== undefined}<span class="value {isNumber && value !== null ? 'number' : typeOf(value)}">{printShort(value, length_max)}</span>{/if}

<style>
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

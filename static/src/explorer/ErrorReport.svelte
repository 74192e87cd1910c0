<script lang="ts">
  import CircleAlert from "@lucide/svelte/icons/circle-alert";
  import type { ErrorBody } from "../api/types";
  import Message from "../components/Message.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { excerptOf, placeOf } from "./place";
  import { meantTable } from "./spelling";

  let { error, text }: { error: ErrorBody; text: string } = $props();

  const meant = $derived(meantTable(error.message, catalog.tables));
  const excerpt = $derived.by(() => {
    const place = placeOf(error, text);
    return place ? excerptOf(text, place) : null;
  });
</script>

<section class="report" role="alert">
  <h2><CircleAlert />{error.kind.replace(/([a-z])([A-Z])/g, "$1 $2")}</h2>
  <p><Message text={meant ? `${error.message} Did you mean \`${meant}\`?` : error.message} /></p>
  {#if excerpt}
    <pre><span class="number">{excerpt.line}</span>{excerpt.before}<mark>{excerpt.at || " "}</mark>{excerpt.after}</pre>
  {:else if error.query}
    <pre>{error.query}</pre>
  {/if}
</section>

<style>
  .report {
    margin: var(--space-3);
    padding: var(--space-3) var(--space-4);
    border: 1px solid color-mix(in srgb, var(--bad) 30%, transparent);
    border-radius: var(--radius-large);
    background: var(--bad-soft);
  }

  h2 {
    display: flex;
    align-items: center;
    gap: 6px;
    color: var(--bad);
  }

  h2 :global(svg) {
    width: 15px;
    height: 15px;
  }

  p {
    margin-top: var(--space-1);
    overflow-wrap: anywhere;
    white-space: pre-wrap;
  }

  pre {
    margin: var(--space-2) 0 0;
    padding: var(--space-2) var(--space-3);
    border-radius: var(--radius);
    background: var(--surface);
    overflow-x: auto;
  }

  .number {
    padding-right: var(--space-3);
    color: var(--ink-faint);
  }

  mark {
    border-bottom: 2px solid var(--bad);
    background: var(--bad-soft);
    color: inherit;
  }
</style>

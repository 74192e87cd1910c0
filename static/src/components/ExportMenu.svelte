<script lang="ts">
  import Download from "@lucide/svelte/icons/download";
  import X from "@lucide/svelte/icons/x";
  import type { Json } from "../api/types";
  import { FORMATS, save, writeFile, type ExportFormat, type TableLayout } from "../lib/export";
  import { formatCount, plural } from "../lib/format";
  import { toasts } from "../lib/toasts.svelte";
  import Menu from "./Menu.svelte";

  interface Props {
    /** A description of the exported rows, such as “All 12 documents”. */
    what: string;
    /** The name of the file without its extension. */
    name: string;
    /** Documents in batches, or rows that write their own files. */
    rows: (() => AsyncIterable<readonly Json[]>) | { count: number; file: (format: ExportFormat) => Blob };
    /** For the documents of a table. */
    layout?: TableLayout;
    /** Whether the button has only an icon. */
    bare?: boolean;
  }

  let { what, name, rows, layout, bare = false }: Props = $props();

  /** Number of exported rows; null if no export is running. */
  let written = $state<number | null>(null);
  let cancelled = false;

  async function start(format: ExportFormat): Promise<void> {
    written = "count" in rows ? rows.count : 0;
    cancelled = false;
    try {
      const file = "file" in rows ? rows.file(format) : await writeFile(untilCancelled(rows()), format, (count) => (written = count), layout);
      if (cancelled) return;
      save(file, format, name);
      toasts.say(`Saved ${plural(written, "row")} as ${name}.${FORMATS[format].ending}.`);
    } catch (error) {
      toasts.fail(error);
    } finally {
      written = null;
    }
  }

  async function* untilCancelled(batches: AsyncIterable<readonly Json[]>): AsyncGenerator<readonly Json[]> {
    for await (const batch of batches) {
      if (cancelled) return;
      yield batch;
    }
  }
</script>

{#if written === null}
  <Menu label="Export" {bare}>
    {#snippet icon()}<Download />{/snippet}
    <div role="group" aria-label="{what} as">
      <span class="what" aria-hidden="true" data-text="{what} as"></span>
      {#each Object.entries(FORMATS) as [format, { label, title }] (format)}
        <button type="button" role="menuitem" {title} onclick={() => start(format as ExportFormat)}>{label}</button>
      {/each}
    </div>
  </Menu>
{:else}
  <button class="button" type="button" title="Cancel the export" onclick={() => (cancelled = true)}>
    <X /><span class="figures">{formatCount(written)} saved</span>
  </button>
{/if}

<style>
  .what::before {
    display: block;
    padding: var(--space-1) var(--space-2);
    color: var(--ink-soft);
    font-size: var(--text-small);
    content: attr(data-text);
  }
</style>

<script lang="ts">
  import type { Snippet } from "svelte";
  import ImportDialog from "./ImportDialog.svelte";

  interface Props {
    /** The destination of a dropped file; null if the user may not import. */
    place: { database: string; table?: string } | null;
    /** Receives a function that opens the file chooser. */
    children: Snippet<[() => void]>;
  }

  let { place, children }: Props = $props();

  /** The files that wait for their import. The dialog shows the first. */
  let files = $state.raw<File[]>([]);
  /** Set after "Import all": how the further files treat documents whose key exists, and where they go. */
  let series = $state.raw<{ database: string; conflict: string } | null>(null);
  /** Number of nested elements that the dragged file has entered. */
  let depth = $state(0);
  let chooser: HTMLInputElement;

  const hasFiles = (event: DragEvent): boolean => place !== null && (event.dataTransfer?.types.includes("Files") ?? false);

  function dropped(event: DragEvent): void {
    if (!hasFiles(event)) return;
    event.preventDefault();
    depth = 0;
    begin(event.dataTransfer?.files);
  }

  function begin(chosen: FileList | null | undefined): void {
    series = null;
    files = Array.from(chosen ?? []);
  }
</script>

<div
  class="area"
  role="presentation"
  ondragenter={(event) => hasFiles(event) && (depth += 1)}
  ondragleave={(event) => hasFiles(event) && (depth -= 1)}
  ondragover={(event) => hasFiles(event) && event.preventDefault()}
  ondrop={dropped}
>
  {@render children(() => chooser.click())}
  {#if depth > 0}<div class="hint"><strong>Drop files to import them{#if place?.table}&nbsp;into {place.table}{/if}</strong></div>{/if}
</div>
<input
  bind:this={chooser}
  type="file"
  multiple
  hidden
  aria-label="File to import"
  onchange={(event) => {
    begin(event.currentTarget.files);
    event.currentTarget.value = "";
  }}
/>
{#each files.slice(0, 1) as file (file)}
  {#if place}<ImportDialog {file} {place} bind:series further={files.length - 1} onnext={() => (files = files.slice(1))} onclose={() => (files = [])} />{/if}
{/each}

<style>
  .area {
    position: relative;
    height: 100%;
  }

  .hint {
    position: absolute;
    inset: var(--space-3);
    z-index: 10;
    display: grid;
    place-items: center;
    border: 2px dashed var(--accent);
    border-radius: var(--radius-large);
    background: color-mix(in srgb, var(--surface) 88%, transparent);
    color: var(--accent-ink);
    font-size: var(--text-large);
    pointer-events: none;
  }
</style>

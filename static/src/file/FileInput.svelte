<script lang="ts">
  import Download from "@lucide/svelte/icons/download";
  import Trash from "@lucide/svelte/icons/trash-2";
  import Upload from "@lucide/svelte/icons/upload";
  import { onDestroy, tick } from "svelte";
  import { downloadUrl, fileUrl, uploadFile } from "../api/files";
  import type { StoredFile } from "../api/sdk";
  import type { Json } from "../api/types";
  import type { Column } from "../column/column";
  import Failure from "../components/Failure.svelte";
  import Value from "../components/Value.svelte";
  import { formatBytes } from "../lib/format";
  import type { TableName } from "../table/edits";
  import { isFile, isImage, nameOf, previewSources, printLimits, WHOLE_BYTES_MAX } from "./file";
  import Preview from "./Preview.svelte";

  /** The input for a column of files. It uploads at once; its owner writes the value into the row. */
  interface Props {
    place: TableName;
    column: Column;
    value: Json | undefined;
    /** For a label, which then opens the chooser. */
    id?: string;
    readonly?: boolean;
    autofocus?: boolean;
    onchange: (value: Json) => void;
    /** Called when uploads begin and when they have ended. In between, the value is incomplete. */
    onbusy: (isBusy: boolean) => void;
  }

  let { place, column, value, id, readonly = false, autofocus = false, onchange, onbusy }: Props = $props();

  const SIDE_PX = { file: 96, list: 40 };

  let chooser = $state<HTMLInputElement>();
  let mainButton = $state<HTMLElement>();
  let progress = $state.raw<{ name: string; share: number } | null>(null);
  let error = $state.raw<unknown>(null);
  let cancellation: AbortController | undefined;
  let isDestroyed = false;
  /** The ids of the uploads. They have no thumbnails until a row names them. */
  const unclaimed = new Set<string>();

  const items = $derived(Array.isArray(value) ? value : value === undefined || value === null ? [] : [value]);
  const limits = $derived(column.files ?? {});
  const side_px = $derived(column.isArray ? SIDE_PX.list : SIDE_PX.file);
  const action = $derived(column.isArray ? "Add files" : items.length > 0 ? "Replace" : "Choose a file");

  onDestroy(() => {
    isDestroyed = true;
    cancellation?.abort();
  });

  const sourcesOf = (file: StoredFile) => previewSources(file, unclaimed.has(file.id) ? [] : (limits.thumbnails ?? []), side_px, WHOLE_BYTES_MAX.form);

  /** Uploads one file after the other, up to the first that fails. */
  async function upload(chosen: File[]): Promise<void> {
    if (readonly || progress || chosen.length === 0) return;
    cancellation = new AbortController();
    const { signal } = cancellation;
    error = null;
    onbusy(true);

    try {
      for (const content of column.isArray ? chosen : chosen.slice(0, 1)) {
        const { name } = content;
        progress = { name, share: 0 };
        const onProgress = (stored: number, total: number): void => void (progress = { name, share: total > 0 ? stored / total : 1 });
        const file = await uploadFile(place, column.name, content, { signal, onProgress });

        // The answer may have arrived together with the cancellation.
        signal.throwIfAborted();
        unclaimed.add(file.id);
        onchange(column.isArray ? [...items, file] : file);
      }
    } catch (failure) {
      if (!signal.aborted) error = failure;
    }

    progress = null;
    if (!isDestroyed) onbusy(false);
  }

  function chosen({ currentTarget: input }: { currentTarget: HTMLInputElement }): void {
    void upload([...(input.files ?? [])]);
    // Otherwise, choosing the same file again would be no change.
    input.value = "";
  }

  /** The pressed button goes away, so the focus needs another place. */
  function change(next: Json): void {
    error = null;
    onchange(next);
    void tick().then(() => mainButton?.focus());
  }

  /** The grid around this input would import a dropped file. */
  function keepDrag(event: DragEvent): void {
    event.preventDefault();
    event.stopPropagation();
  }

  function ondrop(event: DragEvent): void {
    keepDrag(event);
    void upload([...(event.dataTransfer?.files ?? [])]);
  }
</script>

<div class="files" role="presentation" ondragenter={keepDrag} ondragleave={keepDrag} ondragover={keepDrag} {ondrop}>
  {#if items.length > 0}
    <ul>
      {#each items as item, at (at)}
        {@const name = isFile(item) ? nameOf(item) : JSON.stringify(item)}
        <li>
          {#if isFile(item)}<Preview file={item} sources={sourcesOf(item)} side_px={isImage(item) ? side_px : SIDE_PX.list} />{/if}
          <div class="about">
            {#if isFile(item) && isImage(item)}<a href={fileUrl(item)} target="_blank" rel="noreferrer" title="Open in a new tab"><Value value={{ text: name, type: "string" }} /></a>
            {:else}<Value value={{ text: name, type: "string" }} />{/if}
            {#if isFile(item)}<small class="soft">{formatBytes(item.size)} · {item.type}</small>{/if}
          </div>
          {#if isFile(item)}<a class="button quiet icon" href={downloadUrl(item)} download aria-label="Download {name}" title="Download"><Download /></a>{/if}
          {#if !readonly}
            <button class="button quiet icon" type="button" aria-label="Remove {name}" title="Remove" disabled={progress !== null} onclick={() => change(column.isArray ? items.toSpliced(at, 1) : null)}><Trash /></button>
          {/if}
        </li>
      {/each}
    </ul>
  {:else if readonly || Array.isArray(value)}
    <p class="soft">{Array.isArray(value) ? "An empty list" : "null"}</p>
  {/if}
  {#if !readonly}
    <div class="row">
      <!-- One button for both, so that it keeps the focus. -->
      <!-- svelte-ignore a11y_autofocus -->
      <button class="button" type="button" {autofocus} bind:this={mainButton} onclick={() => (progress ? cancellation?.abort() : chooser?.click())}>
        {#if progress}Cancel upload{:else}<Upload />{action}{/if}
      </button>
      {#if progress}
        <div class="about">
          <small class="soft" role="status">Uploading {progress.name}</small>
          <progress class="progress" max="1" value={progress.share} aria-label="Stored by the server"></progress>
        </div>
      {:else}
        {#if column.isArray && items.length === 0}
          {#if !Array.isArray(value)}<button class="button quiet" type="button" onclick={() => change([])}>Use an empty list</button>
          {:else if column.isNullable}<button class="button quiet" type="button" title="Set to null" onclick={() => change(null)}>Null</button>{/if}
        {/if}
        <small class="soft about">{printLimits(limits)}</small>
      {/if}
    </div>
    <!-- Closing the chooser sends `cancel`, which a dialog around it would take for its own. -->
    <input bind:this={chooser} {id} type="file" hidden multiple={column.isArray} accept={limits.types?.join(",")} aria-label="File for {column.name}" onchange={chosen} oncancel={(event) => event.stopPropagation()} />
    <Failure {error} />
  {/if}
</div>

<style>
  .files,
  ul {
    display: flex;
    flex-direction: column;
    gap: var(--space-2);
  }

  ul {
    max-height: 280px;
    margin: 0;
    padding: 2px;
    overflow-y: auto;
    list-style: none;
  }

  li {
    display: flex;
    align-items: center;
    gap: var(--space-2);
  }

  .button {
    flex: none;
  }

  .about {
    display: flex;
    flex: 1;
    flex-direction: column;
    gap: 2px;
    min-width: 0;
    overflow-wrap: anywhere;
  }

  .about a {
    align-self: start;
  }

  small {
    font-size: var(--text-small);
  }
</style>

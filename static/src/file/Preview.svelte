<script lang="ts">
  import FileIcon from "@lucide/svelte/icons/file";
  import { fileUrl, thumbnailUrl } from "../api/files";
  import type { StoredFile } from "../api/sdk";
  import type { PreviewSource } from "./file";

  /** A square with the first source that loads, or else a sign. The file's name must stand beside it. */
  let { file, sources, side_px }: { file: StoredFile; sources: PreviewSource[]; side_px: number } = $props();

  const SIGN_MAX_PX = 24;
  let failed = $state.raw<string[]>([]);
  const urls = $derived(sources.map((source) => (source === "original" ? fileUrl(file) : thumbnailUrl(file, source))));
  const url = $derived(urls.find((each) => !failed.includes(each)));
</script>

<span class="preview" style:width="{side_px}px" style:height="{side_px}px">
  {#if url}
    {#key url}<img src={url} alt="" loading="lazy" draggable="false" onerror={() => (failed = [...failed, url])} />{/key}
  {:else}
    <FileIcon size={Math.min(side_px * 0.7, SIGN_MAX_PX)} aria-hidden="true" />
  {/if}
</span>

<style>
  .preview {
    display: inline-flex;
    flex: none;
    align-items: center;
    justify-content: center;
    color: var(--ink-faint);
    vertical-align: middle;
  }

  img {
    max-width: 100%;
    max-height: 100%;
    border-radius: 3px;
  }
</style>

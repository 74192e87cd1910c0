<script module lang="ts">
  const SIDE_PX = 22;
  const GAP_PX = 6;
  /** The room that it takes in a cell. */
  export const PREVIEW_PX = SIDE_PX + GAP_PX;
</script>

<script lang="ts">
  import type { Json } from "../api/types";
  import type { FileLimits } from "../table/declarations";
  import { filesOf, previewSources, WHOLE_BYTES_MAX } from "./file";
  import Preview from "./Preview.svelte";

  /** Shows the first file of a cell. */
  let { value, limits }: { value: Json | undefined; limits: FileLimits } = $props();

  const file = $derived(filesOf(value)[0]);
</script>

{#if file}<span style:margin-right="{GAP_PX}px"><Preview {file} sources={previewSources(file, limits.thumbnails ?? [], 0, WHOLE_BYTES_MAX.cell)} side_px={SIDE_PX} /></span>{/if}

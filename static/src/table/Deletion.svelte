<script lang="ts">
  import Confirm from "../components/Confirm.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import CascadeNotice from "./CascadeNotice.svelte";
  import type { TableName } from "./edits";

  let { place, ondelete }: { place: TableName; ondelete: () => Promise<void> } = $props();

  let isAsking = $state(false);

  /** Deletes at once if Undo can restore everything, and otherwise asks first. */
  export function start(): void {
    isAsking = catalog.dependents(place.database, place.table).length > 0;
    if (!isAsking) void ondelete();
  }
</script>

{#if isAsking}
  <Confirm title="Delete from {place.table}?" action="Delete" onconfirm={ondelete} onclose={() => (isAsking = false)}><CascadeNotice {place} /></Confirm>
{/if}

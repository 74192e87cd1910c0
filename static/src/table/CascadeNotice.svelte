<script lang="ts">
  import { catalog } from "../lib/catalog.svelte";
  import type { TableName } from "./edits";

  let { place }: { place: TableName } = $props();
</script>

<p class="notice warn">Foreign keys also delete or change the referring documents in {catalog.dependents(place.database, place.table).join(", ")}. Undo does not restore those.</p>

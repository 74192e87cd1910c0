<script lang="ts">
  import Diagram from "../diagram/Diagram.svelte";
  import { router } from "../lib/router.svelte";
  import Table from "../table/Table.svelte";
  import Overview from "../table/Overview.svelte";

  const database = $derived(router.route.path[1]);
  const table = $derived(router.route.path[2]);
</script>

{#if database && table}
  {#key `${database}.${table}`}<Table {database} {table} tab={router.route.path[3] ?? "documents"} />{/key}
{:else if database && router.route.parameters.get("view") === "diagram"}
  {#key database}<Diagram {database} />{/key}
{:else}
  <Overview />
{/if}

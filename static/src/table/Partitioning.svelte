<script lang="ts">
  import { untrack } from "svelte";
  import { write } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import FormDialog from "../components/FormDialog.svelte";
  import type { TableName } from "./edits";
  import type { Placement } from "./shards";

  interface Props {
    place: TableName;
    current: Placement;
    /** The number of servers; null if the user may not see them. */
    servers: number | null;
    onchange: () => void;
    onclose: () => void;
  }

  let { place, current, servers, onchange, onclose }: Props = $props();

  /** The smallest group that survives a failure. */
  const REPLICAS_SAFE = 3;

  const initial = untrack(() => {
    const isEverywhere = current.partition === null && current.shards === 1;
    return { ...current, replicas: isEverywhere ? Math.min(servers ?? REPLICAS_SAFE, REPLICAS_SAFE) : current.replicas };
  });
  let { partition, shards, replicas } = $state(initial);
  const changed = $derived(partition !== initial.partition || shards !== initial.shards || replicas !== initial.replicas);

  /** Several shards only divide a table that is partitioned. */
  function implyPartition(event: Event & { currentTarget: HTMLInputElement }): void {
    if (event.currentTarget.valueAsNumber > 1) partition ??= "key";
  }

  async function apply(): Promise<void> {
    await write(reql`${tableQuery(place.database, place.table)}.reconfigure(${{ partition, shards, replicas }})`);
    onchange();
  }
</script>

<FormDialog title="Partitioning of {place.table}" action="Apply" disabled={!changed} onsubmit={apply} {onclose}>
  <label class="field">
    <span>Partition</span>
    <select class="input" bind:value={partition}>
      <option value={null}>none: the cluster's leader takes all writes</option>
      <option value="key">key: by the primary key</option>
      <option value="prefix">prefix: by the key's first element</option>
    </select>
    <small>Each shard of a partitioned table is a Raft group with its own leader.</small>
  </label>
  <label class="field">
    <span>Shards</span>
    <input class="input" type="number" min="1" required bind:value={shards} oninput={implyPartition} />
    {#if partition === null}<small>Without partitions, every server stores all documents.</small>{/if}
  </label>
  <label class="field">
    <span>Replicas</span>
    <input class="input" type="number" min="1" max={servers} required bind:value={replicas} />
    {#if partition !== null}<small>A group needs three to survive the failure of a server.</small>{/if}
  </label>
  <p class="soft">The table stays in use while it moves. Its replicas go to servers with the tag <code>default</code>, which replaces a placement by other tags.</p>
</FormDialog>

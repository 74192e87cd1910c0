<script lang="ts">
  import Dialog from "../components/Dialog.svelte";
  import { catalog, likelyDatabase } from "../lib/catalog.svelte";
  import { session } from "../lib/session.svelte";
  import { CLIENTS } from "./clients";
  import Example from "./Example.svelte";
  import { currentTarget } from "./target";

  let { database, onclose }: { database?: string; onclose: () => void } = $props();

  // The server may have been restarted with other ports.
  void session.load();

  let chosen = $state.raw(CLIENTS[0]);
  const target = $derived(currentTarget(database ?? likelyDatabase(catalog.databases) ?? "test"));
  const isForwarded = $derived(target.ports["http"]?.port !== Number(location.port || (location.protocol === "https:" ? 443 : 80)));
</script>

<Dialog title="Connect to {session.server.name}" side {onclose}>
  <div class="stack">
    <div class="clients" role="group" aria-label="Client">
      {#each CLIENTS as client (client)}
        {@const open = target.ports[client.protocol]}
        <button class="button" type="button" aria-pressed={chosen === client} onclick={() => (chosen = client)}>
          {client.label} <span class="tag" class:good={open}>{open?.port ?? "closed"}</span>
        </button>
      {/each}
    </div>
    {#if isForwarded}<p class="notice info">You reach this page through a proxy or a forwarded port. These are the server's own ports, so yours may differ.</p>{/if}
    {#if chosen}
      {@const open = target.ports[chosen.protocol]}
      <p>{chosen.about}</p>
      {#if !open}<p class="notice warn">This port is closed. To open it, add this to the server's command line and restart it:</p>{/if}
      <Example code={open ? chosen.example(target, open) : chosen.flags} />
    {/if}
  </div>
</Dialog>

<style>
  .clients {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(150px, 1fr));
    gap: var(--space-2);
  }

  .button {
    justify-content: space-between;
    height: 36px;
    padding: 0 var(--space-2);
  }
</style>

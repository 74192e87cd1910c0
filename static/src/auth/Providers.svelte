<script lang="ts">
  import Pencil from "@lucide/svelte/icons/pencil";
  import Trash from "@lucide/svelte/icons/trash-2";
  import { fetchProviders, removeProvider, type Provider } from "../api/auth";
  import Confirm from "../components/Confirm.svelte";
  import { Poll } from "../lib/poll.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import EditProvider from "./EditProvider.svelte";
  import List from "./List.svelte";
  import { inputsOf, KINDS } from "./providers";

  const PERIOD_MS = 5000;

  const providers = new Poll(fetchProviders, PERIOD_MS);
  /** The provider in the form; null for a new one. */
  let editing = $state.raw<Provider | null | undefined>();
  let removing = $state<string | null>(null);

  async function remove(name: string): Promise<void> {
    await removeProvider(name);
    toasts.say(`Removed provider ${name}.`);
    await providers.reload();
  }
</script>

<List label="providers" poll={providers} items={providers.value} keyOf={({ name }) => name} nothing="No providers yet." adds="Provider" onadd={() => (editing = null)}>
  {#snippet tools()}<p class="soft">Users can log in with Google, GitHub, Azure, Auth0, Keycloak or any OpenID Connect server.</p>{/snippet}
  {#snippet title(provider)}
    <strong>{provider.name}</strong>
    <span class="tag">{KINDS[provider.kind].label}</span>
  {/snippet}
  {#snippet details(provider)}
    {@const inputs = inputsOf(provider)}
    {#each KINDS[provider.kind].main as { name, label } (name)}
      {#if inputs[name]}<span>{label.toLowerCase()} <code>{inputs[name]}</code></span>{/if}
    {/each}
  {/snippet}
  {#snippet actions(provider)}
    <button class="button quiet" type="button" aria-label="Edit provider {provider.name}" onclick={() => (editing = provider)}><Pencil />Edit</button>
    <button class="button quiet" type="button" aria-label="Remove provider {provider.name}" onclick={() => (removing = provider.name)}><Trash />Remove</button>
  {/snippet}
</List>

{#if editing !== undefined}<EditProvider provider={editing} onclose={() => ((editing = undefined), void providers.reload())} />{/if}
{#if removing}
  {@const name = removing}
  <Confirm title="Remove provider {name}?" action="Remove provider" onconfirm={() => remove(name)} onclose={() => (removing = null)}>
    <p>Its users cannot log in with it any more. Their accounts and rows stay.</p>
  </Confirm>
{/if}

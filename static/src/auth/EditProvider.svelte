<script lang="ts">
  import { fetchAuthSettings, fetchProviders, storeProvider, type Provider, type ProviderKind } from "../api/auth";
  import { serverAddress } from "../api/client";
  import { apiUrl } from "../api/sdk";
  import FormDialog from "../components/FormDialog.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { equalJson } from "../lib/values";
  import { inputsOf, KINDS, settingsOf, type ProviderField } from "./providers";

  /** `provider` is null for a new one. */
  let { provider, onclose }: { provider: Provider | null; onclose: () => void } = $props();

  // svelte-ignore state_referenced_locally
  const stored = provider ?? undefined;
  const initial = stored ? inputsOf(stored) : {};
  let kind = $state<ProviderKind>(stored?.kind ?? "google");
  let typedName = $state(stored?.name ?? null);
  const inputs = $state({ ...initial });
  const name = $derived(typedName ?? kind);
  const dirty = $derived(Object.entries(inputs).some(([field, text]) => text !== (initial[field] ?? "")));

  let callback = $state("");
  fetchAuthSettings().then(
    ({ public_url }) => (callback = apiUrl(public_url ?? serverAddress(), "auth/callback").href),
    () => (callback = "/api/auth/callback"),
  );

  async function save(): Promise<void> {
    // The server would replace the whole provider.
    const current = (await fetchProviders()).find((other) => other.name === name);
    if (current && !stored) throw new Error(`There is a provider with the name ${name} already.`);
    if (stored && !equalJson(current, stored)) throw new Error("Someone else has changed or removed this provider in the meantime. Close the form to see that.");
    await storeProvider(name, settingsOf(kind, inputs, stored));
    toasts.say(stored ? "Saved." : `Added provider ${name}.`);
  }
</script>

{#snippet input(field: ProviderField)}
  {@const isKept = stored?.[`has_${field.name}`] === true}
  <label class="field">
    <span>{field.label}</span>
    <input
      class="input"
      type={field.type === "secret" ? "password" : field.type === "url" ? "url" : "text"}
      value={inputs[field.name] ?? ""}
      oninput={(event) => (inputs[field.name] = event.currentTarget.value)}
      required={field.required && !isKept}
      placeholder={isKept ? "unchanged" : field.placeholder}
      autocapitalize="none"
      autocomplete={field.type === "secret" ? "new-password" : "off"}
      spellcheck="false"
    />
    {#if field.help}<small>{field.help}</small>{/if}
  </label>
{/snippet}

<FormDialog title={stored ? `Provider ${stored.name}` : "New provider"} action={stored ? "Save" : "Add"} {dirty} onsubmit={save} {onclose}>
  {#if !stored}
    <label class="field">
      <span>Kind</span>
      <!-- svelte-ignore a11y_autofocus -->
      <select class="input" bind:value={kind} autofocus>
        {#each Object.entries(KINDS) as [value, { label }] (value)}<option {value}>{label}</option>{/each}
      </select>
    </label>
    <label class="field">
      <span>Name</span>
      <input class="input" value={name} oninput={(event) => (typedName = event.currentTarget.value)} required pattern="[a-z0-9_\-]+" title="Lower-case letters, digits, _ and -" autocapitalize="none" spellcheck="false" />
      <small>Applications choose the provider by this name.</small>
    </label>
  {/if}
  {#each KINDS[kind].main as field (field.name)}{@render input(field)}{/each}
  {#if callback}<p class="soft">For logins in a browser, register <code>{callback}</code> as the redirect URL at the provider.</p>{/if}
  <details>
    <summary>More settings</summary>
    <div class="stack">{#each KINDS[kind].more as field (field.name)}{@render input(field)}{/each}</div>
  </details>
</FormDialog>

<style>
  summary {
    font-weight: 500;
    cursor: pointer;
  }

  details > div {
    margin-top: var(--space-3);
  }

  code {
    overflow-wrap: anywhere;
  }
</style>

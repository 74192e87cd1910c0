<script lang="ts">
  import Check from "@lucide/svelte/icons/check";
  import Copy from "@lucide/svelte/icons/copy";
  import { copyText } from "../lib/clipboard";
  import { toasts } from "../lib/toasts.svelte";

  let { code }: { code: string } = $props();

  let copied = $state<string | null>(null);

  const copy = (): Promise<unknown> => copyText(code).then(() => (copied = code), (error: unknown) => toasts.fail(error));
</script>

<pre>{code}</pre>
{#if code.includes("PHOTONDB_PASSWORD")}<p class="soft">Put your password into the environment variable <code>PHOTONDB_PASSWORD</code>.</p>{/if}
{#if code.includes("ca.pem")}<p class="soft"><code>ca.pem</code> is the certificate of the authority that has signed the server's.</p>{/if}
<p><button class="button primary" type="button" aria-live="polite" onclick={copy}>{#if copied === code}<Check />Copied{:else}<Copy />Copy{/if}</button></p>

<style>
  pre {
    margin: 0;
    padding: var(--space-3);
    border-radius: var(--radius);
    background: var(--surface-sunken);
    overflow-wrap: anywhere;
    white-space: pre-wrap;
  }
</style>

<script lang="ts">
  import Copy from "@lucide/svelte/icons/copy";
  import type { Snippet } from "svelte";
  import { messageOf } from "../api/client";
  import Dialog from "../components/Dialog.svelte";
  import { copyText } from "../lib/clipboard";

  /** Shows a secret that the server does not keep. */
  let { title, secret, onclose, children }: { title: string; secret: string; onclose: () => void; children: Snippet } = $props();

  // A toast would be behind the dialog.
  let outcome = $state("");

  async function copy(): Promise<void> {
    outcome = await copyText(secret).then(() => "Copied.", messageOf);
  }
</script>

<Dialog {title} {onclose}>
  <div class="stack">
    <p>{@render children()}</p>
    <code>{secret}</code>
    <div class="row">
      <!-- svelte-ignore a11y_autofocus -->
      <button class="button" type="button" autofocus onclick={copy}><Copy />Copy</button>
      <p class="soft" role="status">{outcome}</p>
    </div>
  </div>
  {#snippet footer()}<button class="button primary" type="button" onclick={onclose}>Done</button>{/snippet}
</Dialog>

<style>
  code {
    padding: var(--space-3);
    border: 1px solid var(--line);
    border-radius: var(--radius);
    background: var(--surface-sunken);
    overflow-wrap: anywhere;
    user-select: all;
    white-space: pre-line;
  }
</style>

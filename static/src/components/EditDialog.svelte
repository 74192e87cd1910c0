<script lang="ts">
  import type { Snippet } from "svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import Dialog from "./Dialog.svelte";

  interface Props {
    title: string;
    /** Whether the form has changes that are not saved. Closing the dialog then needs a confirmation. */
    dirty: boolean;
    onclose: () => void;
    side?: boolean;
    wide?: boolean;
    children: Snippet;
    /** Receives the function for a button that closes the dialog. */
    buttons: Snippet<[cancel: () => void]>;
  }

  let { title, dirty, onclose, side = false, wide = false, children, buttons }: Props = $props();

  let asking = $state(false);
  guardUnsaved(() => dirty);

  function cancel(): void {
    if (dirty) asking = true;
    else onclose();
  }
</script>

<Dialog {title} {side} {wide} onclose={cancel}>
  {@render children()}
  {#snippet footer()}{@render buttons(cancel)}{/snippet}
</Dialog>
{#if asking}
  <Dialog title="Discard your changes?" onclose={() => (asking = false)}>
    <p>They have not been saved.</p>
    {#snippet footer()}
      <!-- svelte-ignore a11y_autofocus -->
      <button class="button" type="button" autofocus onclick={() => (asking = false)}>Keep editing</button>
      <button class="button danger primary" type="button" onclick={onclose}>Discard</button>
    {/snippet}
  </Dialog>
{/if}

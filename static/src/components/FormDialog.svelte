<script lang="ts">
  import type { Snippet } from "svelte";
  import { messageOf } from "../api/client";
  import EditDialog from "./EditDialog.svelte";

  interface Props {
    title: string;
    /** The label of the button that submits the form. */
    action: string;
    /** Does the work. The dialog closes afterwards, or shows the error. */
    onsubmit: () => Promise<unknown>;
    onclose: () => void;
    /** Whether closing the dialog needs a confirmation. */
    dirty?: boolean;
    /** Whether the form cannot be submitted yet. */
    disabled?: boolean;
    /** Whether the action destroys something. */
    danger?: boolean;
    wide?: boolean;
    children: Snippet;
  }

  let { title, action, onsubmit, onclose, dirty = false, disabled = false, danger = false, wide = false, children }: Props = $props();

  const id = $props.id();
  let busy = $state(false);
  let failure = $state<string | null>(null);

  async function submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (busy || disabled) return;
    [busy, failure] = [true, null];
    try {
      await onsubmit();
      onclose();
    } catch (error) {
      failure = messageOf(error);
    } finally {
      busy = false;
    }
  }
</script>

<EditDialog {title} {dirty} {wide} {onclose}>
  <form {id} class="stack" onsubmit={submit}>
    {@render children()}
    {#if failure}<p class="notice" role="alert" {@attach (notice) => notice.scrollIntoView({ block: "nearest" })}>{failure}</p>{/if}
  </form>
  {#snippet buttons(cancel)}
    <button class="button" type="button" onclick={cancel}>Cancel</button>
    <!-- A disabled button would lose the focus. -->
    <button class="button primary" class:danger type="submit" form={id} {disabled} aria-disabled={busy || undefined}>{action}</button>
  {/snippet}
</EditDialog>

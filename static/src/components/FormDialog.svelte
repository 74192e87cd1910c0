<script lang="ts">
  import { onDestroy, type Snippet } from "svelte";
  import { Attempt } from "../lib/attempt.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import EditDialog from "./EditDialog.svelte";
  import Failure from "./Failure.svelte";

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
  const attempt = new Attempt();
  let isOpen = true;
  onDestroy(() => (isOpen = false));

  async function submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (attempt.busy || disabled) return;
    const isDone = await attempt.run(onsubmit);

    // Closing the dialog does not take the request back, so its error must appear elsewhere.
    if (!isOpen && !isDone) toasts.fail(attempt.error);
    if (isDone) onclose();
  }
</script>

<EditDialog {title} {dirty} {wide} {onclose}>
  <form {id} class="stack" onsubmit={submit}>
    {@render children()}
    <Failure error={attempt.error} reveal />
  </form>
  {#snippet buttons(cancel)}
    <button class="button" type="button" onclick={cancel}>Cancel</button>
    <!-- A disabled button would lose the focus. -->
    <button class="button primary" class:danger type="submit" form={id} {disabled} aria-disabled={attempt.busy || undefined}>{action}</button>
  {/snippet}
</EditDialog>

<script lang="ts">
  import type { Snippet } from "svelte";
  import { openModal, placeAt } from "../lib/overlay";

  /** A small dialog at a point of the page. */
  interface Props {
    label: string;
    at: { x: number; y: number };
    onclose: () => void;
    /** Called for a press beside it, instead of `onclose`. */
    onleave?: () => void;
    children: Snippet;
  }

  let { label, at, onclose, onleave = onclose, children }: Props = $props();

  function keepInWindow(dialog: HTMLElement): () => void {
    const point = at;
    const observer = new ResizeObserver(() => placeAt(dialog, point));
    observer.observe(dialog);
    return () => observer.disconnect();
  }

  /** A dialog around this one would take the key for itself. */
  function onkeydown(event: KeyboardEvent): void {
    if (event.key !== "Escape" || event.defaultPrevented || event.isComposing) return;
    event.preventDefault();
    onclose();
  }

  function onpointerdown(event: PointerEvent): void {
    if (event.target !== event.currentTarget) return;
    event.preventDefault();
    onleave();
  }
</script>

<dialog aria-label={label} {@attach openModal} {@attach keepInWindow} {onpointerdown} {onkeydown} onclose={({ currentTarget }) => currentTarget.isConnected && onclose()} oncancel={(event) => (event.preventDefault(), onclose())}>{@render children()}</dialog>

<style>
  dialog {
    width: max-content;
    max-width: calc(100vw - 16px);
    margin: 0;
    padding: 0;
    border: 0;
    border-radius: var(--radius-large);
    background: var(--surface);
    color: var(--ink);
    box-shadow: var(--shadow-raised);
  }

  dialog::backdrop {
    background: none;
  }
</style>

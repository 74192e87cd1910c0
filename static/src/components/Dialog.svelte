<script lang="ts">
  import X from "@lucide/svelte/icons/x";
  import type { Snippet } from "svelte";
  import { openModal } from "../lib/overlay";

  interface Props {
    title: string;
    onclose: () => void;
    /** Whether the dialog is a panel at the right edge. */
    side?: boolean;
    /** Whether the dialog has room for a table of inputs. */
    wide?: boolean;
    children: Snippet;
    footer?: Snippet;
  }

  let { title, onclose, side = false, wide = false, children, footer }: Props = $props();

  /** Keys scroll only what has the focus, so a body without controls takes it itself. */
  function scrollByKeys(body: HTMLElement): void {
    if (!body.querySelector("a[href], button, input, select, textarea, [tabindex], [contenteditable]")) body.tabIndex = 0;
  }

  function onmousedown(event: MouseEvent): void {
    if (event.target !== event.currentTarget) return;
    // Otherwise the press would take the focus from a dialog that opens now.
    event.preventDefault();
    // The second press of a double click was meant for the button that has opened the dialog.
    if (event.detail < 2) onclose();
  }

  /** Browsers close a dialog at the second Escape even if `cancel` is prevented, so the key must not reach them. */
  function onkeydown(event: KeyboardEvent): void {
    if (event.key !== "Escape" || event.defaultPrevented || event.isComposing) return;
    event.preventDefault();
    onclose();
  }

  /** The browser has closed the dialog without asking, but its owner decides whether it ends. */
  function reopen({ currentTarget: dialog }: { currentTarget: HTMLDialogElement }): void {
    if (dialog.isConnected && !dialog.open) dialog.showModal();
  }
</script>

<dialog
  class:side
  class:wide
  aria-label={title}
  {@attach openModal}
  {onmousedown}
  {onkeydown}
  onclose={reopen}
  oncancel={(event) => {
    event.preventDefault();
    onclose();
  }}
>
  <div class="box">
    <header>
      <h2>{title}</h2>
      <span class="spacer"></span>
      <button class="button quiet icon" type="button" aria-label="Close" onclick={onclose}><X /></button>
    </header>
    <div class="body" {@attach scrollByKeys}>{@render children()}</div>
    {#if footer}<footer>{@render footer()}</footer>{/if}
  </div>
</dialog>

<style>
  dialog {
    width: min(520px, calc(100vw - 24px));
    max-height: calc(100dvh - 48px);
    padding: 0;
    border: 0;
    border-radius: var(--radius-large);
    background: var(--surface);
    color: var(--ink);
    box-shadow: var(--shadow-raised);
    overflow: hidden;
  }

  dialog::backdrop {
    background: var(--scrim);
  }

  dialog.wide {
    width: min(980px, calc(100vw - 24px));
    max-width: none;
  }

  dialog.side {
    width: min(620px, 100vw);
    max-width: none;
    height: 100dvh;
    max-height: 100dvh;
    margin: 0 0 0 auto;
    border-radius: 0;
  }

  .box {
    display: flex;
    flex-direction: column;
    height: 100%;
    max-height: inherit;
  }

  header,
  footer {
    display: flex;
    align-items: center;
    gap: var(--space-2);
    padding: var(--space-3) var(--space-3) var(--space-3) var(--space-5);
  }

  h2 {
    min-width: 0;
    overflow: hidden;
    font-size: var(--text-large);
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .body {
    flex: 1;
    min-height: 0;
    padding: var(--space-1) var(--space-5) var(--space-4);
    overflow-y: auto;
  }

  .side .body {
    display: flex;
    flex-direction: column;
  }

  footer {
    flex-wrap: wrap;
    justify-content: flex-end;
    padding: var(--space-3) var(--space-5);
    border-top: 1px solid var(--line);
    background: var(--surface-sunken);
  }
</style>

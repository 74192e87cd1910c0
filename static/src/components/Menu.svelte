<script lang="ts">
  import type { Snippet } from "svelte";
  import { stepThroughMenu } from "../lib/overlay";

  interface Props {
    label: string;
    /** What screen readers say after the label, if the page has several such menus. */
    about?: string;
    icon?: Snippet;
    /** Whether the button has only an icon. */
    bare?: boolean;
    children: Snippet;
  }

  let { label, about, icon, bare = false, children }: Props = $props();
  const id = $props.id();
  const name = $derived(about ? `${label} ${about}` : label);
  let button: HTMLButtonElement;
  let menu: HTMLElement;

  /** Opens the menu below the button, within the window. */
  function place(event: ToggleEvent): void {
    if (event.newState !== "open") return;
    const anchor = button.getBoundingClientRect();
    const box = menu.getBoundingClientRect();
    const below = anchor.bottom + 4;
    menu.style.top = `${below + box.height > innerHeight ? Math.max(anchor.top - box.height - 4, 4) : below}px`;
    menu.style.left = `${Math.max(Math.min(anchor.left, innerWidth - box.width - 8), 8)}px`;
    menu.querySelector<HTMLElement>("[role=menuitem]")?.focus();
  }
</script>

<button class="button" class:quiet={bare || about} class:tool={bare} type="button" popovertarget={id} bind:this={button} aria-label={name} title={bare ? label : undefined} aria-haspopup="menu">
  {@render icon?.()}<span>{label}</span>
</button>
<div class="menu" popover {id} role="menu" tabindex="-1" aria-label={name} bind:this={menu} ontoggle={place} onkeydown={stepThroughMenu} onclick={() => menu.hidePopover()}>
  {@render children()}
</div>

<style>
  .menu {
    position: fixed;
    margin: 0;
    color: var(--ink);
  }

  .menu:not(:popover-open) {
    display: none;
  }
</style>

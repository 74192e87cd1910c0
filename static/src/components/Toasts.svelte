<script lang="ts">
  import X from "@lucide/svelte/icons/x";
  import { toasts } from "../lib/toasts.svelte";
  import Message from "./Message.svelte";
</script>

<div class="toasts" role="status">
  {#each toasts.list as toast (toast.id)}
    <div class="toast" data-outcome={toast.kind}>
      <span class="dot"></span>
      <p><Message text={toast.text} /></p>
      {#if toast.action}
        {@const action = toast.action}
        <button
          class="button"
          type="button"
          onclick={() => {
            toasts.dismiss(toast.id);
            action.run();
          }}>{action.label}</button
        >
      {/if}
      <button class="button quiet icon" type="button" aria-label="Dismiss" onclick={() => toasts.dismiss(toast.id)}>
        <X />
      </button>
    </div>
  {/each}
</div>

<style>
  .toasts {
    position: fixed;
    right: var(--space-4);
    bottom: var(--space-4);
    z-index: 50;
    display: flex;
    flex-direction: column;
    gap: var(--space-2);
    width: min(420px, calc(100vw - 32px));
    pointer-events: none;
  }

  .toast {
    display: flex;
    align-items: center;
    gap: var(--space-2);
    padding: var(--space-2) var(--space-2) var(--space-2) var(--space-4);
    border: 1px solid var(--line);
    border-radius: var(--radius-large);
    background: var(--surface);
    box-shadow: var(--shadow-raised);
    pointer-events: auto;
  }

  .toast p {
    flex: 1;
    overflow-wrap: anywhere;
  }

  [data-outcome="done"] .dot {
    color: var(--good);
  }

  [data-outcome="unknown"] .dot {
    color: var(--warn);
  }

  [data-outcome="failed"] .dot {
    color: var(--bad);
  }

  @media (width < 760px) {
    .toasts {
      bottom: 68px;
    }
  }
</style>

<script lang="ts">
  import { flushSync } from "svelte";
  import Overlay from "../components/Overlay.svelte";
  import { stepThroughMenu } from "../lib/overlay";
  import type { Action } from "./actions";

  let { label, at, actions, onclose }: { label: string; at: { x: number; y: number }; actions: Action[]; onclose: () => void } = $props();

  function choose({ run }: Action): void {
    // The focus returns to the grid first, so that a dialog of the action returns it there, too.
    flushSync(onclose);
    run();
  }
</script>

<Overlay {label} {at} {onclose}>
  <div class="menu" role="menu" aria-label={label} tabindex="-1" onkeydown={stepThroughMenu}>
    {#each actions as action, index (index)}
      <!-- svelte-ignore a11y_autofocus -->
      <button type="button" role="menuitem" autofocus={index === 0} onclick={() => choose(action)}><action.icon />{action.label}</button>
    {/each}
  </div>
</Overlay>

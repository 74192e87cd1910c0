<script lang="ts">
  import TriangleAlert from "@lucide/svelte/icons/triangle-alert";

  /** Sentences about data that a view leaves out. Null stands for a part that is complete. */
  let { notes }: { notes: readonly (string | null)[] } = $props();

  const text = $derived(notes.filter((note) => note !== null).join(" "));
</script>

{#if text}<p class="omissions figures" role="note"><TriangleAlert size={16} /><span>{text}</span></p>{/if}

<style>
  .omissions {
    display: flex;
    flex: none;
    align-items: center;
    gap: var(--space-2);
    padding: 6px var(--space-3);
    background: var(--warn-soft);
    color: var(--warn);
  }

  .omissions :global(svg) {
    flex: none;
  }
</style>

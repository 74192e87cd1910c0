<script lang="ts">
  let { text = "Loading…" }: { text?: string } = $props();
</script>

<p class="loading soft figures" aria-live="polite">{text}</p>

<style>
  .loading {
    padding: var(--space-5);
    text-align: center;
  }
</style>

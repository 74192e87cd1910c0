<script lang="ts">
  /** A message in which names stand between backticks, as in those of the server. */
  let { text }: { text: string } = $props();

  const parts = $derived(text.split(/`([^`]*)`/));
</script>

<span>{#each parts as part, at (at)}{#if at % 2 === 0}{part}{:else}<code>{part || '""'}</code>{/if}{/each}</span>

<style>
  span {
    min-width: 0;
  }

  code {
    color: inherit;
    font-weight: 600;
  }
</style>

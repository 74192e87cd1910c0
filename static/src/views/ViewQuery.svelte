<script lang="ts">
  let { query }: { query: string } = $props();
</script>

<code>{query.trim()}</code>

<style>
  code {
    overflow-wrap: anywhere;
    white-space: pre-wrap;
  }
</style>

<script lang="ts">
  /** The input for a code of the second factor. It takes the focus, since nothing else is left to fill in. */
  let { code = $bindable(), hint, required = false }: { code: string; hint: string; required?: boolean } = $props();
</script>

<label class="field">
  <span>Code</span>
  <!-- svelte-ignore a11y_autofocus -->
  <input class="input" name="code" bind:value={code} {required} autocomplete="one-time-code" autocapitalize="none" spellcheck="false" autofocus {@attach (input) => input.focus()} />
  <small>{hint}</small>
</label>

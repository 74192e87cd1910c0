<script lang="ts">
  import { write } from "../api/client";
  import { reql } from "../api/reql";
  import FormDialog from "../components/FormDialog.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { toasts } from "../lib/toasts.svelte";

  let { onclose }: { onclose: () => void } = $props();
  let name = $state("");

  async function create(): Promise<void> {
    await write(reql`r.dbCreate(${name})`);
    await catalog.load();
    toasts.say(`Created database ${name}.`);
  }
</script>

<FormDialog title="New database" action="Create" onsubmit={create} {onclose}>
  <label class="field">
    <span>Name</span>
    <!-- svelte-ignore a11y_autofocus -->
    <input class="input" bind:value={name} required pattern="[A-Za-z0-9_\-]+" title="Letters, digits, _ and -" spellcheck="false" autofocus />
    <small>Letters, digits, <code>_</code> and <code>-</code>.</small>
  </label>
</FormDialog>

<script lang="ts">
  import { onMount } from "svelte";
  import { messageOf } from "../api/client";
  import { fetchValue, isConflict, putValue } from "../api/trees";
  import Failure from "../components/Failure.svelte";
  import FormDialog from "../components/FormDialog.svelte";
  import Loading from "../components/Loading.svelte";
  import { isEmptyValue, parseValue } from "./inputs";
  import ValueField from "./ValueField.svelte";

  let { namespace, path, onsaved, onclose }: { namespace: string; path: string; onsaved: () => Promise<void>; onclose: () => void } = $props();

  /** The value that saving replaces. */
  let base = $state.raw<{ text: string; hash: string } | null>(null);
  let text = $state("");
  let failure = $state<string | null>(null);
  let hasConflict = $state(false);

  async function read(): Promise<string> {
    const { value, hash } = await fetchValue(namespace, path);
    base = { text: value === null ? "" : JSON.stringify(value, null, 2), hash };
    return base.text;
  }

  onMount(async () => {
    try {
      text = await read();
    } catch (error) {
      failure = messageOf(error);
    }
  });

  async function save(): Promise<void> {
    if (!base) return;
    const value = parseValue(text);
    if (isEmptyValue(value)) throw new Error("A tree stores no nulls and no empty objects, so this would delete the node. Use Delete for that.");
    try {
      await putValue(namespace, path, value, base.hash);
    } catch (error) {
      if (!isConflict(error)) throw error;
      await read();
      hasConflict = true;
      throw new Error("Someone else has changed this node, so nothing was saved. Saving again replaces their changes.", { cause: error });
    }
    await onsaved();
  }
</script>

<FormDialog title="Edit {path}" action="Save" dirty={base !== null && text !== base.text} disabled={!base} onsubmit={save} {onclose}>
  {#if failure}
    <Failure error={failure} />
  {:else if !base}
    <Loading />
  {:else}
    <ValueField bind:value={text} autofocus height_px={280} />
    {#if hasConflict}
      <details>
        <summary>The current value</summary>
        <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
        <pre tabindex="0">{base.text || "null"}</pre>
      </details>
    {/if}
  {/if}
</FormDialog>

<style>
  pre {
    max-height: 160px;
    margin: var(--space-2) 0 0;
    overflow: auto;
  }
</style>

<script lang="ts">
  import { onMount } from "svelte";
  import { write } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import { Attempt } from "../lib/attempt.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import type { TableName } from "./edits";
  import { fieldQuery } from "./indexes";

  let { place, onmade }: { place: TableName; onmade: () => void } = $props();

  let field = $state("");
  let input: HTMLInputElement | undefined = $state();
  let known = $state.raw<string[]>([]);
  const creating = new Attempt();

  onMount(() => {
    // On a touch screen, the focus would open the keyboard. Who came here by the keyboard keeps the focus where it is.
    const byKeyboard = document.activeElement?.matches(":focus-visible") ?? false;
    if (matchMedia("(pointer: fine)").matches && !byKeyboard) input?.focus();
    void catalog.sample(place.database, place.table).then(() => (known = catalog.fields(place.database, place.table)));
  });

  async function create(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (creating.busy) return;
    const name = field.trim();
    const isDone = await creating.run(() => write(reql`${tableQuery(place.database, place.table)}.indexCreate(${name}, ${fieldQuery(field, known)})`));
    if (!isDone) return void toasts.fail(creating.error);
    field = "";
    onmade();
  }
</script>

<form class="row" onsubmit={create}>
  <input class="input" bind:this={input} bind:value={field} list="quick-index-fields" required spellcheck="false" placeholder="Field" aria-label="Field of a new index" />
  <datalist id="quick-index-fields">{#each known as option (option)}<option value={option}></option>{/each}</datalist>
  <button class="button primary" type="submit">Create index</button>
</form>

<style>
  .input {
    flex: 1 1 140px;
    width: 180px;
  }
</style>

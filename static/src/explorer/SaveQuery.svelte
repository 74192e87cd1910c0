<script lang="ts">
  import { messageOf } from "../api/client";
  import Dialog from "../components/Dialog.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { titleOf } from "./notebook.svelte";
  import { saved } from "./saved.svelte";

  let { text, onclose }: { text: string; onclose: () => void } = $props();
  // svelte-ignore state_referenced_locally
  let name = $state(saved.list.find((query) => query.text === text && saved.own(query.name) === query)?.name ?? titleOf(text));
  const replaced = $derived(saved.own(name.trim()));
  let choice = $state<boolean | null>(null);
  const shared = $derived(choice ?? replaced?.shared ?? true);
  let busy = $state(false);
  let failure = $state<string | null>(null);

  async function save(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    busy = true;
    try {
      await saved.save(name.trim(), text, shared);
      toasts.say(`Saved as “${name.trim()}”.`);
      onclose();
    } catch (error) {
      failure = messageOf(error);
    } finally {
      busy = false;
    }
  }
</script>

<Dialog title="Save this query" {onclose}>
  <form id="save-query" class="stack" onsubmit={save}>
    <label class="field">
      <span>Name</span>
      <!-- svelte-ignore a11y_autofocus -->
      <input class="input" bind:value={name} required pattern="(?=.*\S).{'{1,100}'}" title="At most 100 characters" autofocus />
      <small>{replaced ? "Your query with this name is replaced." : "It is stored in the database."}</small>
    </label>
    <label class="check"><input type="checkbox" bind:checked={() => shared, (value) => (choice = value)} />Share with all users</label>
    {#if failure}<p class="notice" role="alert">{failure}</p>{/if}
  </form>
  {#snippet footer()}
    <button class="button" type="button" onclick={onclose}>Cancel</button>
    <button class="button primary" type="submit" form="save-query" disabled={busy}>Save</button>
  {/snippet}
</Dialog>

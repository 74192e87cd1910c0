<script lang="ts">
  import FormDialog from "../components/FormDialog.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { titleOf } from "./notebook.svelte";
  import { saved } from "./saved.svelte";
  import { mayContainPassword } from "./secrets";

  let { text, onclose }: { text: string; onclose: () => void } = $props();
  // svelte-ignore state_referenced_locally
  let name = $state(saved.list.find((query) => query.text === text && saved.own(query.name) === query)?.name ?? titleOf(text));
  const replaced = $derived(saved.own(name.trim()));
  let choice = $state<boolean | null>(null);
  const shared = $derived(choice ?? (replaced?.shared === true && !mayContainPassword(text)));

  async function save(): Promise<void> {
    await saved.save(name.trim(), text, shared);
    toasts.say(`Saved as “${name.trim()}”.`);
  }
</script>

<FormDialog title="Save this query" action="Save" onsubmit={save} {onclose}>
  <label class="field">
    <span>Name</span>
    <!-- svelte-ignore a11y_autofocus -->
    <input class="input" bind:value={name} required pattern="(?=.*\S).{'{1,100}'}" title="At most 100 characters" autofocus />
    <small>{replaced ? "Your query with this name is replaced." : "It is stored in the database."}</small>
  </label>
  <label class="check"><input type="checkbox" bind:checked={() => shared, (value) => (choice = value)} /><span>Share with everyone who may read <code>photondb.saved_queries</code></span></label>
</FormDialog>

<script lang="ts">
  import FormDialog from "../components/FormDialog.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { titleOf } from "./notebook.svelte";
  import { saved } from "./saved.svelte";
  import { mayContainPassword } from "./secrets";

  let { text, database, onclose }: { text: string; database: string; onclose: () => void } = $props();
  // svelte-ignore state_referenced_locally
  let name = $state(saved.list.find((query) => query.text === text && saved.own(query.name) === query)?.name ?? titleOf(text));
  const replaced = $derived(saved.own(name.trim()));
  let choice = $state<boolean | null>(null);
  const shared = $derived(choice ?? (replaced?.shared === true && !mayContainPassword(text)));

  async function save(): Promise<void> {
    const [wanted, known] = [name.trim(), replaced];
    // The name may have been taken in another window. The same text is that of an attempt without an answer.
    await saved.load();
    const current = saved.own(wanted);
    if (current && current.text !== text && current.text !== known?.text) throw new Error(`“${wanted}” has just been saved elsewhere, with another text. Replace it, or choose another name.`);

    await saved.save(wanted, { text, database, shared });
    toasts.say(`Saved as “${wanted}”.`);
  }
</script>

<FormDialog title="Save this query" action={replaced && replaced.text !== text ? "Replace" : "Save"} onsubmit={save} {onclose}>
  <label class="field">
    <span>Name</span>
    <!-- svelte-ignore a11y_autofocus -->
    <input class="input" bind:value={name} required pattern="(?=.*\S).{'{1,100}'}" title="At most 100 characters" autofocus />
    <small>{replaced ? "Your query with this name is replaced." : "It is stored on the server."} It will open in the database <code>{database}</code>.</small>
  </label>
  <label class="check"><input type="checkbox" bind:checked={() => shared, (value) => (choice = value)} /><span>Share with everyone who may read <code>photondb.saved_queries</code></span></label>
  {#if shared && mayContainPassword(text)}<p class="notice warn">The text may contain a password, which these users would see.</p>{/if}
</FormDialog>

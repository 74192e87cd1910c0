<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import type { Document, Json } from "../api/types";
  import { withoutFields } from "../lib/values";
  import { declaredKind, inDeclaredOrder, isFixed, type Declarations } from "../table/declarations";
  import Field from "./Field.svelte";

  interface Props {
    document: Document;
    table: Declarations;
    /** Whether the document already exists, so that its key cannot be changed. */
    stored: boolean;
    readOnly: boolean;
    /** Receives the document after each valid input. */
    onchange: (document: Document) => void;
    /** Whether all inputs are valid. */
    valid: boolean;
  }

  let { document, table, stored, readOnly, onchange, valid = $bindable() }: Props = $props();

  /** Fields whose input is not valid. */
  let wrong = $state.raw<ReadonlySet<string>>(new Set());
  let added = $state("");
  const isLocked = (name: string): boolean => readOnly || (stored && isFixed(table, name));
  const names = $derived(inDeclaredOrder(table, [table.primary_key, ...Object.keys(document)]).filter((name) => Object.hasOwn(document, name)));

  // svelte-ignore state_referenced_locally
  const first = names.find((name) => !isLocked(name));

  function mark(name: string, isWrong: boolean): void {
    const next = new Set(wrong);
    if (isWrong) next.add(name);
    else next.delete(name);
    wrong = next;
    valid = next.size === 0;
  }

  function change(name: string, value: Json | undefined): void {
    mark(name, value === undefined);
    if (value !== undefined) onchange({ ...document, [name]: value });
  }

  function remove(name: string): void {
    mark(name, false);
    onchange(withoutFields(document, [name]));
  }

  function add(event: SubmitEvent): void {
    event.preventDefault();
    if (!Object.hasOwn(document, added)) onchange({ ...document, [added]: "" });
    added = "";
  }
</script>

<div class="fields">
  {#each names as name (name)}
    {@const fixed = isLocked(name)}
    <Field {name} value={document[name] ?? null} declared={declaredKind(table, name)} {fixed} autofocus={name === first} onchange={(value) => change(name, value)} onremove={fixed ? undefined : () => remove(name)} />
  {:else}<p class="soft">The document has no fields yet.</p>{/each}
  {#if !readOnly}
    <form class="row" onsubmit={add}>
      <input class="input" aria-label="Name of the new field" placeholder="New field" required spellcheck="false" autocomplete="off" bind:value={added} />
      <button class="button" type="submit"><Plus />Add</button>
    </form>
  {/if}
</div>

<style>
  form {
    max-width: 320px;
    padding: var(--space-2) 0;
  }
</style>

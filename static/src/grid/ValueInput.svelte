<script lang="ts">
  import type { Snippet } from "svelte";
  import ColumnInput from "../column/ColumnInput.svelte";
  import { KINDS, type FieldKind } from "../document/fields";
  import { draftOf } from "../text";
  import type { Input } from "./input";

  /** `children` are further buttons for a declared column. */
  let { input = $bindable(), children }: { input: Input; children?: Snippet } = $props();

  const draft = $derived(input.column ? draftOf(null) : input.draft);
  const LINES_MAX = 10;
  const LINE_LENGTH = 32;
  const lines = $derived(Math.min(Math.max(draft.text.split("\n").length, Math.ceil(draft.text.length / LINE_LENGTH)), LINES_MAX));

  const setText = (text: string): void => void (input = { draft: { ...draft, text } });
  const setKind = (kind: FieldKind): void => void (input = { draft: { ...draft, kind } });

  /** Enter submits the form, and Shift Enter begins a new line. */
  function onkeydown(event: KeyboardEvent & { currentTarget: { form: HTMLFormElement | null } }): void {
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    event.currentTarget.form?.requestSubmit();
  }
</script>

{#if input.column}
  {@const { column, entry } = input}
  <div class="typed">
    <ColumnInput {column} {entry} blank={null} label="Value" onchange={(next) => (input = { column, entry: next ?? null })} {onkeydown} {children} />
  </div>
{:else}
  <div class="value">
    {#if draft.kind === "switch"}
      <select class="input" aria-label="Value" bind:value={() => draft.text, setText} {onkeydown}><option>true</option><option>false</option></select>
    {:else if draft.kind === "nothing"}
      <input class="input" aria-label="Value" value="null" readonly />
    {:else}
      <textarea
        class="input"
        class:code={draft.kind === "code"}
        aria-label="Value"
        rows={lines}
        spellcheck="false"
        placeholder={draft.kind === "time" ? "2026-01-31 12:00+01:00" : ""}
        bind:value={() => draft.text, setText}
        {onkeydown}
      ></textarea>
    {/if}
    <select class="input" aria-label="Type" bind:value={() => draft.kind, setKind}>
      {#each KINDS as [kind, label] (kind)}<option value={kind}>{label}</option>{/each}
    </select>
  </div>
{/if}

<style>
  /* Room for the example of the type. */
  .typed:has(:global(.example)) {
    padding-bottom: var(--space-3);
  }

  .value {
    display: grid;
    grid-template-columns: minmax(0, 1fr) 96px;
    gap: var(--space-2);
  }

  textarea {
    height: auto;
    min-height: var(--control-height);
    padding-block: 4px;
    resize: none;
  }
</style>

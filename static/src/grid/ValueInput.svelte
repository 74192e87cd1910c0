<script lang="ts">
  import { KINDS, type FieldKind } from "../document/fields";
  import type { Draft } from "./draft";

  let { draft = $bindable() }: { draft: Draft } = $props();

  const LINES_MAX = 10;
  const LINE_LENGTH = 32;
  const lines = $derived(Math.min(Math.max(draft.text.split("\n").length, Math.ceil(draft.text.length / LINE_LENGTH)), LINES_MAX));

  const setText = (text: string): void => void (draft = { ...draft, text });
  const setKind = (kind: FieldKind): void => void (draft = { ...draft, kind });

  /** Enter submits the form, and Shift Enter begins a new line. */
  function onkeydown(event: KeyboardEvent & { currentTarget: { form: HTMLFormElement | null } }): void {
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    event.currentTarget.form?.requestSubmit();
  }
</script>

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

<style>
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

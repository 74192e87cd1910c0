<script lang="ts">
  import type { Snippet } from "svelte";
  import { holdsText, isJsonType, isNumberType, isRequired, type Column } from "./column";
  import { choicesOf, exampleOf, type Entry } from "./entry";

  /** The input for a value of a declared column. */
  interface Props {
    column: Column;
    entry: Entry;
    /** What a cleared input stands for: undefined if the server then fills in a default. */
    blank: null | undefined;
    label: string;
    id?: string;
    readonly?: boolean;
    autofocus?: boolean;
    invalid?: boolean;
    onchange: (entry: Entry) => void;
    onkeydown?: (event: KeyboardEvent & { currentTarget: { form: HTMLFormElement | null } }) => void;
    /** Further buttons. */
    children?: Snippet;
  }

  let { column, entry, blank, label, id, readonly = false, autofocus = false, invalid = false, onchange, onkeydown, children }: Props = $props();

  const ROWS_MAX = 8;
  const choices = $derived(choicesOf(column));
  const hasDefault = $derived(blank === undefined && column.initial !== null);
  const defaultLabel = $derived(`default: ${column.initial}`);
  const placeholder = $derived.by(() => {
    if (entry === "") return "empty text";
    if (column.generated !== null && entry === undefined) return `computed: ${column.generated}`;
    if (entry === undefined && hasDefault) return defaultLabel;
    return column.isNullable ? "null" : "";
  });
  const example = $derived(readonly ? null : exampleOf(column));

  /** The options of a list. Their values are positions, because an enum can have any word, also "null". */
  const options = $derived.by((): { entry: Entry; text: string }[] => {
    const isUnset = entry === undefined || entry === null;
    return [
      ...(hasDefault ? [{ entry: undefined, text: defaultLabel }] : []),
      ...(column.isNullable ? [{ entry: null, text: "null" }] : []),
      ...(isUnset && !hasDefault && !column.isNullable ? [{ entry, text: "Choose…" }] : []),
      ...(choices ?? []).map((word) => ({ entry: word, text: word })),
    ];
  });
  const chosen = $derived(Math.max(options.findIndex((option) => option.entry === entry), 0));

  function typed(text: string): void {
    onchange(text === "" && !holdsText(column) ? blank : text);
  }

  /** Appends a word to the text of an array. */
  function append(list: HTMLSelectElement): void {
    const word = JSON.stringify(column.choices?.[list.selectedIndex - 1]);
    const items = entry?.trim().slice(1, -1).trim();
    onchange(`[${items ? `${items}, ` : ""}${word}]`);
    list.selectedIndex = 0;
  }
</script>

<!-- svelte-ignore a11y_autofocus -->
<div class="entry">
  {#if choices}
    <select {id} {autofocus} class="input main" class:unset={typeof entry !== "string"} aria-label={label} aria-required={isRequired(column)} disabled={readonly} onchange={(event) => onchange(options[event.currentTarget.selectedIndex]?.entry)} {onkeydown}>
      {#each options as option, at (option.entry)}<option selected={at === chosen}>{option.text}</option>{/each}
    </select>
  {:else}
    <textarea
      {id}
      {autofocus}
      {readonly}
      {placeholder}
      class="input main"
      class:code={column.isArray || isJsonType(column.scalar)}
      class:figures={isNumberType(column.scalar)}
      aria-label={label}
      aria-required={isRequired(column)}
      aria-invalid={invalid}
      rows={Math.min(entry?.split("\n").length ?? 1, ROWS_MAX)}
      spellcheck="false"
      value={entry ?? ""}
      oninput={(event) => typed(event.currentTarget.value)}
      {onkeydown}
    ></textarea>
  {/if}
  {#if !readonly}
    {@render children?.()}
    {#if column.isArray && column.choices}
      <select class="input words" aria-label="Add to {column.name}" onchange={(event) => append(event.currentTarget)}>
        <option>Add…</option>
        {#each column.choices as word (word)}<option>{word}</option>{/each}
      </select>
    {/if}
    {#if !choices && hasDefault && entry !== undefined}<button class="button quiet" type="button" title="Use the default" onclick={() => onchange(undefined)}>Default</button>{/if}
    <!-- In other columns, clearing the input gives null. -->
    {#if !choices && column.isNullable && entry !== null && (hasDefault || (holdsText(column) && entry !== undefined))}
      <button class="button quiet" type="button" title="Set to null" onclick={() => onchange(null)}>Null</button>
    {/if}
    {#if example}<small class="soft example">Such as <code>{example}</code></small>{/if}
  {/if}
</div>

<style>
  .entry {
    display: flex;
    flex-wrap: wrap;
    gap: 2px var(--space-1);
  }

  .main {
    flex: 1 1 0;
  }

  .unset {
    color: var(--ink-faint);
  }

  .words {
    width: 76px;
  }

  .entry :global(.button) {
    padding: 0 var(--space-2);
  }

  textarea {
    height: auto;
    min-height: var(--control-height);
    max-height: 180px;
    padding-block: 5px;
    line-height: 18px;
    resize: none;
    field-sizing: content;
  }

  textarea:read-only {
    background: var(--surface-sunken);
  }

  [aria-invalid="true"] {
    border-color: var(--bad);
  }

  /* It takes no room of its own, so that nothing moves under the pointer when the focus does. */
  .example {
    position: absolute;
    top: 100%;
    left: 0;
    z-index: 1;
    display: none;
    max-width: 100%;
    overflow: hidden;
    font-size: 0.6875rem;
    line-height: 16px;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .entry:has(.example) {
    position: relative;
  }

  .entry:has(textarea:focus:not([aria-invalid="true"])) .example {
    display: block;
  }
</style>

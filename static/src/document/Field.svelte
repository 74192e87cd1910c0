<script lang="ts">
  import X from "@lucide/svelte/icons/x";
  import type { Document, Json } from "../api/types";
  import { printNotation } from "../lib/notation";
  import { parseUndeclared } from "../text";
  import { convert, KINDS, kindOf, localTimeOf, numberFrom, numberProblem, timeFrom, type FieldKind } from "./fields";

  interface Props {
    name: string;
    value: Json;
    /** Whether the field cannot be changed. */
    fixed: boolean;
    /** Whether the input has the focus at first. */
    autofocus?: boolean;
    /** Receives the new value, or undefined while the input is not valid. */
    onchange: (value: Json | undefined) => void;
    onremove?: (() => void) | undefined;
  }

  let { name, value, fixed, autofocus = false, onchange, onremove }: Props = $props();

  const ROWS_MAX = 8;
  // What is typed is kept as it is, because a value can be written in several ways.
  // svelte-ignore state_referenced_locally
  let kind = $state(kindOf(value));
  // svelte-ignore state_referenced_locally
  let text = $state(textOf(value));
  // svelte-ignore state_referenced_locally
  let zone = $state(zoneOf(value));
  let valid = $state(true);
  const rows = $derived(Math.min(text.split("\n").length, ROWS_MAX));
  const uid = $props.id();

  function textOf(shown: Json): string {
    const as = kindOf(shown);
    if (as === "text") return shown as string;
    return as === "time" ? localTimeOf(shown as Document).text : printNotation(shown);
  }

  function zoneOf(shown: Json): string {
    return kindOf(shown) === "time" ? localTimeOf(shown as Document).zone : "+00:00";
  }

  function send(next: Json | undefined | null, canBeNull = false): void {
    valid = next !== undefined && (next !== null || canBeNull);
    onchange(valid ? next : undefined);
  }

  function typed(): void {
    if (kind === "number") send(numberFrom(text));
    else if (kind === "time") send(timeFrom({ text, zone }));
    else if (kind === "code") send(read(text), true);
    else send(text);
  }

  function read(code: string): Json | undefined {
    try {
      return parseUndeclared(code);
    } catch {
      return undefined;
    }
  }

  function choose(next: FieldKind): void {
    const converted = convert(value, next);
    kind = next;
    text = next === "code" ? printNotation(converted) : textOf(converted);
    zone = zoneOf(converted);
    send(converted, true);
  }
</script>

<!-- svelte-ignore a11y_autofocus -->
<div class="field-row" role="group" aria-label={name}>
  <label class="name" for={uid} title={name}>{name}</label>
  <div class="value">
    {#if kind === "switch"}
      <label class="check"><input id={uid} {autofocus} type="checkbox" checked={value === true} disabled={fixed} onchange={(event) => send(event.currentTarget.checked)} />{value === true ? "true" : "false"}</label>
    {:else if kind === "nothing"}
      <input id={uid} class="input" value="null" readonly />
    {:else if kind === "time"}
      <div class="time">
        <input id={uid} {autofocus} class="input" type="datetime-local" step="any" readonly={fixed} aria-invalid={!valid} bind:value={text} oninput={typed} />
        <input class="input zone" aria-label="Time zone of {name}" placeholder="+00:00" readonly={fixed} aria-invalid={!valid} bind:value={zone} oninput={typed} />
      </div>
    {:else if kind === "number"}
      <input id={uid} {autofocus} class="input figures" inputmode="decimal" autocomplete="off" readonly={fixed} aria-invalid={!valid} bind:value={text} oninput={typed} />
    {:else}
      <textarea id={uid} {autofocus} class="input" class:code={kind === "code"} {rows} spellcheck="false" readonly={fixed} aria-invalid={!valid} bind:value={text} oninput={typed}></textarea>
    {/if}
    {#if !valid}<small class="wrong">{kind === "number" ? numberProblem(text) : kind === "time" ? "Enter a date, a time and a zone such as +01:00." : "This is not valid JSON."}</small>{/if}
  </div>
  {#if !fixed}
    <select class="input kind" aria-label="Type of {name}" value={kind} onchange={(event) => choose(event.currentTarget.value as FieldKind)}>
      {#each KINDS as [choice, label] (choice)}<option value={choice}>{label}</option>{/each}
    </select>
    <button class="button quiet icon" type="button" aria-label="Remove {name}" title="Remove the field" disabled={!onremove} onclick={onremove}><X /></button>
  {/if}
</div>

<style>
  .field-row {
    display: grid;
    grid-template-columns: minmax(70px, 120px) minmax(0, 1fr) 104px var(--control-height);
    gap: var(--space-2);
    align-items: start;
    padding: 5px 0;
  }

  .name {
    overflow: hidden;
    font-weight: 500;
    line-height: var(--control-height);
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .value {
    min-width: 0;
  }

  .check {
    height: var(--control-height);
  }

  .time {
    display: flex;
    gap: var(--space-1);
  }

  .zone {
    flex: none;
    width: 68px;
    padding: 0 6px;
  }

  textarea {
    display: block;
    height: auto;
    min-height: var(--control-height);
    padding-block: 5px;
    line-height: 18px;
    resize: none;
    field-sizing: content;
    max-height: 180px;
  }

  [aria-invalid="true"] {
    border-color: var(--bad);
  }

  .wrong {
    color: var(--bad);
    font-size: var(--text-small);
  }

  .kind {
    color: var(--ink-soft);
  }

  @media (width < 560px) {
    .field-row {
      grid-template-columns: minmax(0, 1fr) 104px auto;
      padding: 5px 0 10px;
    }

    .value {
      grid-row: 2;
      grid-column: 1 / -1;
    }
  }
</style>

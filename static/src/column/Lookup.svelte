<script lang="ts">
  import Search from "@lucide/svelte/icons/search";
  import { messageOf } from "../api/client";
  import { reql } from "../api/reql";
  import { socketValue } from "../api/socket";
  import type { Document } from "../api/types";
  import Message from "../components/Message.svelte";
  import Overlay from "../components/Overlay.svelte";
  import type { Reference } from "../grid/references";
  import { describeRow, FOUND_MAX, lookupQuery, referringValues } from "./lookup";

  /** A button that searches the table of a foreign key. `onpick` receives values for all columns of the key. */
  let { reference, onpick }: { reference: Reference; onpick: (values: Document) => void } = $props();

  /** A search reads the whole table at worst, so it waits until the user stops typing. */
  const PAUSE_MS = 200;

  let at = $state.raw<{ x: number; y: number } | null>(null);
  let text = $state("");
  let found = $state.raw<{ text: string; rows: Document[] } | null>(null);
  let failure = $state<string | null>(null);
  const label = $derived(`Find in ${reference.to.name}`);
  const wanted = $derived(text.trim());

  $effect(() => {
    if (!at) return;
    const searched = wanted;
    const query = reql`${lookupQuery(reference, searched)}.coerceTo("array")`;
    const leaving = new AbortController();

    async function search(): Promise<void> {
      try {
        found = { text: searched, rows: await socketValue<Document[]>(query, leaving.signal) };
        failure = null;
      } catch (error) {
        if (!leaving.signal.aborted) failure = messageOf(error);
      }
    }

    const timer = setTimeout(search, searched === "" ? 0 : PAUSE_MS);
    return () => {
      clearTimeout(timer);
      leaving.abort();
    };
  });

  function open(button: HTMLElement): void {
    const { x, bottom } = (button.parentElement ?? button).getBoundingClientRect();
    at = { x, y: bottom };
  }

  function pick(row: Document): void {
    at = null;
    onpick(referringValues(reference, row));
  }

  /** Enter takes the first row, and must not submit the form around the button. */
  function onkeydown(event: KeyboardEvent): void {
    if (event.key !== "Enter" || event.isComposing) return;
    event.preventDefault();
    if (found?.text === wanted && found.rows[0]) pick(found.rows[0]);
  }
</script>

<button class="button" type="button" aria-label={label} title={label} aria-haspopup="dialog" onclick={(event) => open(event.currentTarget)}><Search /></button>
{#if at}
  <Overlay {label} {at} onclose={() => (at = null)}>
    <div class="lookup">
      <input class="input" type="search" aria-label="Search {reference.to.name}" placeholder="Search {reference.to.name}" autocomplete="off" bind:value={text} {onkeydown} />
      {#if failure}
        <p class="notice" role="alert"><Message text={failure} /></p>
      {:else}
        <ul>
          {#each found?.rows ?? [] as row (row)}
            {@const { key, about } = describeRow(reference, row)}
            <li><button type="button" onclick={() => pick(row)}><strong>{key}</strong> <span class="soft">{about}</span></button></li>
          {/each}
        </ul>
        <p class="soft" role="status">
          {#if found?.text !== wanted}Searching…{:else if found.rows.length === 0}No row matches.{:else if found.rows.length === FOUND_MAX}These are the first {FOUND_MAX}. Type to find others.{/if}
        </p>
      {/if}
    </div>
  </Overlay>
{/if}

<style>
  .lookup {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--space-1);
    width: 360px;
    max-width: 100%;
    padding: var(--space-2);
  }

  ul {
    max-height: 240px;
    overflow-y: auto;
  }

  li button {
    display: block;
    width: 100%;
    height: var(--control-height);
    padding: 0 10px;
    overflow: hidden;
    border: 0;
    border-radius: var(--radius);
    outline-offset: -2px;
    background: none;
    text-align: left;
    text-overflow: ellipsis;
    white-space: nowrap;
    cursor: pointer;
  }

  li button:hover {
    background: var(--surface-hover);
  }

  [role="status"] {
    padding: 0 10px;
  }
</style>

<script lang="ts">
  import Trash from "@lucide/svelte/icons/trash-2";
  import X from "@lucide/svelte/icons/x";
  import Confirm from "../components/Confirm.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import { formatMilliseconds, formatMoment, plural } from "../lib/format";
  import { find } from "../lib/search";
  import { session } from "../lib/session.svelte";
  import { queryHistory } from "./history.svelte";
  import { notebook } from "./notebook.svelte";
  import { saved, type SavedQuery } from "./saved.svelte";

  let { onclose }: { onclose: () => void } = $props();
  /** Maximum number of visible entries. The search includes all. */
  const SHOWN_MAX = 100;

  let shown = $state<"history" | "saved">("history");
  let typed = $state("");
  let clearing = $state(false);
  let removing = $state<SavedQuery | null>(null);
  const history = $derived(find(queryHistory.entries, typed, ({ text }) => text));
  const kept = $derived(find(saved.list, typed, ({ name, owner, text }) => `${name} ${owner} ${text}`));
  const all = $derived(shown === "history" ? queryHistory.entries : saved.list);

  function showSaved(): void {
    shown = "saved";
    // Other users may have shared queries in the meantime.
    void saved.load();
  }
</script>

<aside aria-label="History and saved queries">
  <header>
    <div class="segments" role="group" aria-label="Shown">
      <button type="button" aria-pressed={shown === "history"} onclick={() => (shown = "history")}>History</button>
      <button type="button" aria-pressed={shown === "saved"} onclick={showSaved}>Saved</button>
    </div>
    <span class="spacer"></span>
    {#if shown === "history" && queryHistory.entries.length > 0}
      <button class="button quiet icon" type="button" aria-label="Clear the history" title="Clear the history" onclick={() => (clearing = true)}><Trash /></button>
    {/if}
    <button class="button quiet icon" type="button" aria-label="Hide" onclick={onclose}><X /></button>
  </header>
  {#if all.length > 0}
    <div class="find"><input class="input" type="search" placeholder="Find" aria-label="Find in the {shown === 'history' ? 'history' : 'saved queries'}" spellcheck="false" bind:value={typed} /></div>
  {/if}
  <ul>
    {#if shown === "saved" && !saved.loaded}
      <li class="none">{#if saved.failure}<Failure error={saved.failure} />{:else}<Loading />{/if}</li>
    {:else if typed && (shown === "history" ? history : kept).length === 0}
      <li class="none soft">No query contains “{typed}”.</li>
    {:else if shown === "history"}
      {#each history.slice(0, SHOWN_MAX) as entry (entry)}
        <li>
          <button class="entry" type="button" onclick={() => notebook.reopen(entry)}>
            <code>{entry.text}</code>
            <small class="faint figures">
              {formatMoment(new Date(entry.at_ms))} ·
              {#if entry.database}in {entry.database} ·{/if}
              {#if entry.draft}not run{:else if entry.unfinished}not finished{:else if entry.rows === null}<span class="failed">failed</span>{:else if entry.live}live{:else}{plural(entry.rows, "row")}{/if}
              {#if entry.time_ms !== null}· {formatMilliseconds(entry.time_ms)}{/if}
            </small>
          </button>
        </li>
      {:else}<li class="none soft">The queries that you run appear here.</li>{/each}
    {:else}
      {#if saved.failure}<li class="none"><Failure error={saved.failure} /></li>{/if}
      {#each kept as query (JSON.stringify([query.owner, query.name]))}
        <li class="saved">
          <button class="entry" type="button" onclick={() => notebook.reopen(query)}>
            <strong>{query.name}</strong>
            <code>{query.text}</code>
            <small class="faint">{query.owner !== session.user ? `by ${query.owner}` : query.shared ? "shared" : "only for you"}{query.database && ` · in ${query.database}`}</small>
          </button>
          {#if saved.mayRemove(query)}
            <button class="button quiet icon" type="button" aria-label="Delete {query.name}" onclick={() => (removing = query)}><Trash /></button>
          {/if}
        </li>
      {:else}<li class="none soft">Save a query with <kbd>Ctrl</kbd> <kbd>S</kbd> to find it here.</li>{/each}
      {#if saved.omitted > 0}<li class="none soft">{plural(saved.omitted, "more shared query is", "more shared queries are")} not listed.</li>{/if}
    {/if}
  </ul>
</aside>
{#if clearing}
  <Confirm title="Clear the history?" action="Clear" onconfirm={async () => queryHistory.clear()} onclose={() => (clearing = false)}>
    <p>The queries that you have run and the texts of closed tabs are removed from this browser. Saved queries stay.</p>
  </Confirm>
{/if}
{#if removing}
  {@const query = removing}
  <Confirm title="Delete “{query.name}”?" action="Delete" onconfirm={() => saved.remove(query)} onclose={() => (removing = null)}>
    <p>{query.owner === session.user ? "This saved query" : `This saved query of ${query.owner}`} is deleted{query.shared ? " for all users" : ""}. That cannot be undone.</p>
  </Confirm>
{/if}

<style>
  aside {
    display: flex;
    flex-direction: column;
    min-height: 0;
    border-left: 1px solid var(--line);
    background: var(--surface-sunken);
  }

  header {
    display: flex;
    align-items: center;
    height: 40px;
    padding: 0 var(--space-2);
    border-bottom: 1px solid var(--line);
  }

  .find {
    padding: var(--space-2);
    border-bottom: 1px solid var(--line);
  }

  ul {
    flex: 1;
    overflow-y: auto;
  }

  li {
    border-bottom: 1px solid var(--line);
  }

  .saved {
    display: flex;
    align-items: center;
  }

  .entry {
    display: flex;
    flex: 1;
    flex-direction: column;
    gap: 2px;
    width: 100%;
    min-width: 0;
    padding: var(--space-2) var(--space-3);
    border: 0;
    background: transparent;
    text-align: left;
    cursor: pointer;
  }

  .entry:hover {
    background: var(--surface-hover);
  }

  .entry:focus-visible {
    outline-offset: -2px;
  }

  code {
    display: -webkit-box;
    overflow: hidden;
    overflow-wrap: anywhere;
    -webkit-box-orient: vertical;
    -webkit-line-clamp: 3;
    line-clamp: 3;
  }

  .failed {
    color: var(--bad);
  }

  .none {
    padding: var(--space-4);
    border: 0;
  }
</style>

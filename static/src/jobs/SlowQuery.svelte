<script module lang="ts">
  import type { SuggestedIndex } from "../api/plan";
  import type { Document } from "../api/types";

  /** A row of the table `slow_queries`. */
  export interface SlowRow {
    id: string;
    query: string;
    /** Null for the calls of other protocols. */
    language: "reql" | "sql" | null;
    /** Whether the text has `?` in place of its values. */
    values_hidden?: boolean;
    /** The default database of the query. */
    database: string | null;
    user: string;
    client_address: string;
    count: number;
    duration_max_sec: number;
    duration_total_sec: number;
    memory_peak_bytes: number;
    last_time: Document;
    suggested_indexes?: SuggestedIndex[];
  }
</script>

<script lang="ts">
  import ChevronRight from "@lucide/svelte/icons/chevron-right";
  import Terminal from "@lucide/svelte/icons/terminal";
  import Trash from "@lucide/svelte/icons/trash-2";
  import { messageOf, run, write } from "../api/client";
  import { Query, reql, SYSTEM_DATABASE, systemTable } from "../api/reql";
  import Message from "../components/Message.svelte";
  import { DEFAULT_DATABASE } from "../explorer/drafts";
  import IndexSuggestion from "../explorer/IndexSuggestion.svelte";
  import Stages from "../explorer/Stages.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { formatBytes, formatMilliseconds, formatMoment, plural } from "../lib/format";
  import { href } from "../lib/route";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { momentOf } from "../lib/values";
  import SqlPlan from "./SqlPlan.svelte";

  let { query, onchange }: { query: SlowRow; onchange: () => void } = $props();

  let open = $state(false);
  let plan = $state.raw<Document | null>(null);
  let failure = $state<string | null>(null);
  const database = $derived(query.database ?? DEFAULT_DATABASE);
  // An index may have been created since the query ran.
  const suggestions = $derived((query.suggested_indexes ?? []).filter(({ db, table, index }) => !catalog.find(db, table)?.indexes.includes(index)));
  const last = $derived(momentOf(query.last_time));
  // The row is replaced with each poll, but its text is not.
  const text = $derived(query.query);
  /** Whether the text can run: it is not shortened, not without its values, and not a description in parentheses. */
  const whole = $derived(query.language !== null && !query.values_hidden && !text.endsWith("...") && !text.startsWith("(a "));

  async function turn(): Promise<void> {
    open = !open;
    await explain();
  }

  async function explain(): Promise<void> {
    if (!open || !whole || query.language !== "reql") return;
    try {
      plan = await run<Document>(new Query(query.query), { db: database, explain: true });
      failure = null;
    } catch (error) {
      failure = messageOf(error);
    }
  }

  async function remove(): Promise<void> {
    try {
      await write(reql`${systemTable("slow_queries")}.get(${query.id}).delete()`);
      onchange();
    } catch (error) {
      toasts.fail(error);
    }
  }
</script>

<li>
  <button class="summary" type="button" aria-expanded={open} onclick={turn}>
    <ChevronRight />
    <code class:open>{query.query}</code>
    <span class="figures time"><strong>{formatMilliseconds(query.duration_total_sec * 1000)}</strong> <span class="soft">{plural(query.count, "run")}</span></span>
  </button>
  {#each suggestions as suggestion (suggestion.query)}
    <div class="details"><IndexSuggestion {suggestion} onready={explain} /></div>
  {/each}
  {#if open}
    <div class="details stack">
      <p class="soft figures">
        {formatMilliseconds((query.duration_total_sec / query.count) * 1000)} on average, {formatMilliseconds(query.duration_max_sec * 1000)} at most{query.memory_peak_bytes > 0 ? `, with up to ${formatBytes(query.memory_peak_bytes)} of memory` : ""}.
        Last {last ? formatMoment(last) : ""}, by {query.user} from {query.client_address}{query.database && `, in the database ${query.database}`}.
      </p>
      {#if failure}<p class="notice info"><Message text={failure} /></p>
      {:else if plan}<Stages {plan} />
      {:else if whole && query.language === "sql"}<SqlPlan statement={text} {database} />
      {:else if query.language === null}<p class="soft">This is neither ReQL nor SQL, so there is no plan.</p>
      {:else if query.values_hidden}<p class="soft">The values are hidden, because the query is another user’s or may contain a password. So there is no plan.</p>
      {:else if !whole}<p class="soft">The text is not complete, so there is no plan.</p>{/if}
      <div class="row">
        {#if whole}<a class="button" href={href(["explorer"], { query: text, database })}><Terminal />Open in the explorer</a>{/if}
        {#if session.may("write", { database: SYSTEM_DATABASE, table: "slow_queries" })}
          <button class="button" type="button" title="It appears again the next time it is slow" onclick={remove}><Trash />Forget</button>
        {/if}
      </div>
    </div>
  {/if}
</li>

<style>
  li {
    border-bottom: 1px solid var(--line);
  }

  li:last-child {
    border-bottom: 0;
  }

  .summary {
    display: grid;
    grid-template-columns: auto minmax(0, 1fr) auto;
    gap: var(--space-3);
    align-items: start;
    width: 100%;
    padding: 10px var(--space-4);
    border: 0;
    background: transparent;
    text-align: left;
    cursor: pointer;
  }

  .summary:hover {
    background: var(--surface-hover);
  }

  .summary:focus-visible {
    outline-offset: -2px;
  }

  .summary :global(svg) {
    width: 15px;
    height: 15px;
    margin-top: 2px;
    color: var(--ink-soft);
  }

  .summary[aria-expanded="true"] :global(svg) {
    transform: rotate(90deg);
  }

  .summary code {
    display: -webkit-box;
    overflow: hidden;
    overflow-wrap: anywhere;
    -webkit-box-orient: vertical;
    -webkit-line-clamp: 2;
    line-clamp: 2;
  }

  .summary code.open {
    display: block;
  }

  .time {
    text-align: right;
    white-space: nowrap;
  }

  .details {
    padding: var(--space-2) var(--space-4) var(--space-4) 42px;
  }

  .row {
    flex-wrap: wrap;
  }

  @media (width < 560px) {
    .summary {
      grid-template-columns: auto minmax(0, 1fr);
      padding-inline: var(--space-3);
    }

    .time {
      grid-column: 2;
      text-align: left;
    }

    .details {
      padding-inline: var(--space-3);
    }
  }
</style>

<script lang="ts">
  import Pause from "@lucide/svelte/icons/pause";
  import Play from "@lucide/svelte/icons/play";
  import { onDestroy } from "svelte";
  import { reql, tableQuery } from "../api/reql";
  import type { Json } from "../api/types";
  import Loading from "../components/Loading.svelte";
  import Message from "../components/Message.svelte";
  import Value from "../components/Value.svelte";
  import { QueryRun } from "../explorer/run.svelte";
  import type { TableInfo } from "../lib/catalog.svelte";
  import { plural } from "../lib/format";
  import { isDocument, type Printed } from "../lib/values";
  import { printedField, printKey } from "../text";
  import { differences, isChange, kindOf } from "./difference";
  import type { TableName } from "./edits";

  let { place, info }: { place: TableName; info: TableInfo } = $props();

  const COLOURS = { inserted: "good", changed: "accent", deleted: "bad" };
  /** Maximum number of visible messages. */
  const SHOWN_MAX = 200;
  /** Maximum number of visible fields of a change. */
  const FIELDS_MAX = 12;

  const run = new QueryRun();
  const changes = $derived(run.rows.slice(0, SHOWN_MAX).filter(isChange));
  const skipped = $derived(run.rows.find((row) => isDocument(row) && "error" in row));

  const badge = $derived.by(() => {
    if (run.held) return { label: "Paused", colour: "warn" };
    if (run.status === "live") return { label: "Live", colour: "good" };
    if (run.status === "waiting") return { label: "Connecting again", colour: "warn" };
    return run.status === "running" ? { label: "Starting", colour: "" } : { label: "Ended", colour: "bad" };
  });

  function start(): void {
    run.start(reql`${tableQuery(place.database, place.table)}.changes()`.text, {}, () => {});
  }

  start();
  onDestroy(() => run.abort());

  const KEY_LENGTH_MAX = 60;
  const VALUE_LENGTH_MAX = 80;

  function shown(field: string, value: Json | undefined): Printed | undefined {
    if (value === undefined) return undefined;
    const { text, type } = printedField(info, field, value);
    return { text: text.length > VALUE_LENGTH_MAX ? `${text.slice(0, VALUE_LENGTH_MAX)}…` : text, type };
  }
</script>

<div class="page">
  <header>
    <span class="tag {badge.colour}"><span class="dot"></span>{badge.label}</span>
    <p class="soft figures" role="status">
      {#if run.status === "live" || run.received > 0}{plural(run.received, "change")} since you opened this page{/if}{run.received > SHOWN_MAX ? `; the last ${SHOWN_MAX} are shown` : ""}
    </p>
    <span class="spacer"></span>
    {#if !run.active}
      <button class="button" type="button" onclick={start}><Play />Start again</button>
    {:else if run.held}
      <button class="button" type="button" onclick={() => run.resume()}><Play />Resume ({run.held.length})</button>
    {:else}
      <button class="button" type="button" onclick={() => run.pause()}><Pause />Pause</button>
    {/if}
  </header>
  {#if run.error}<p class="notice" role="alert"><Message text={run.error.message} /></p>{/if}
  {#if run.gap}<p class="notice info">The connection was lost for too long: changes in between are missing.</p>{/if}
  {#if skipped && isDocument(skipped)}<p class="notice info">{skipped["error"]}</p>{/if}
  {#if run.status === "running"}
    <Loading />
  {:else if changes.length === 0}
    {#if run.status === "live"}<p class="empty soft">Waiting for the first change of <code>{place.table}</code>.</p>{/if}
  {:else}
    <ol class="card">
      {#each changes as change, index (run.received - index)}
        {@const kind = kindOf(change)}
        {@const document = change.new_val ?? change.old_val ?? {}}
        {@const fields = differences(change, info.primary_key)}
        <li>
          <span class="tag {COLOURS[kind]}">{kind}</span>
          <span class="key">{printKey(info, document)?.slice(0, KEY_LENGTH_MAX)}</span>
          <dl>
            {#each fields.slice(0, FIELDS_MAX) as { field, before, after } (field)}
              <div>
                <dt>{field}</dt>
                <dd>
                  {#if kind !== "inserted"}<del><Value value={shown(field, before)} /></del>{/if}
                  {#if kind !== "deleted"}<ins><Value value={shown(field, after)} /></ins>{/if}
                </dd>
              </div>
            {/each}
            {#if fields.length > FIELDS_MAX}<div><dt>not shown</dt><dd>{plural(fields.length - FIELDS_MAX, "more field")}</dd></div>{/if}
          </dl>
        </li>
      {/each}
    </ol>
  {/if}
</div>

<style>
  .notice {
    margin-bottom: var(--space-3);
  }

  .empty {
    padding: var(--space-6);
    text-align: center;
  }

  li {
    display: grid;
    grid-template-columns: 76px minmax(90px, 220px) minmax(0, 1fr);
    gap: var(--space-3);
    align-items: baseline;
    padding: var(--space-2) var(--space-4);
    border-bottom: 1px solid var(--line);
  }

  li:last-child {
    border-bottom: 0;
  }

  .tag {
    justify-self: start;
  }

  .key {
    overflow: hidden;
    font-family: var(--font-code);
    font-size: var(--text-small);
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  dl {
    display: flex;
    flex-wrap: wrap;
    gap: 2px var(--space-4);
    min-width: 0;
  }

  dl div {
    display: flex;
    gap: 6px;
    max-width: 100%;
  }

  dt {
    color: var(--ink-soft);
  }

  dt::after {
    content: ":";
  }

  dd {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  del {
    opacity: 0.75;
  }

  ins {
    text-decoration: none;
  }

  @media (width < 760px) {
    li {
      grid-template-columns: 76px minmax(0, 1fr);
    }

    dl {
      grid-column: 1 / -1;
    }
  }
</style>

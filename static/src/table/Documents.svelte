<script lang="ts">
  import Columns from "@lucide/svelte/icons/columns-3";
  import Pencil from "@lucide/svelte/icons/pencil";
  import Plus from "@lucide/svelte/icons/plus";
  import Redo from "@lucide/svelte/icons/redo-2";
  import RefreshCw from "@lucide/svelte/icons/refresh-cw";
  import Trash from "@lucide/svelte/icons/trash-2";
  import Upload from "@lucide/svelte/icons/upload";
  import Undo from "@lucide/svelte/icons/undo-2";
  import { onDestroy, untrack } from "svelte";
  import type { Document } from "../api/types";
  import ExportMenu from "../components/ExportMenu.svelte";
  import Loading from "../components/Loading.svelte";
  import Menu from "../components/Menu.svelte";
  import Message from "../components/Message.svelte";
  import { isFiltering } from "../grid/address";
  import BulkDialog from "../grid/BulkDialog.svelte";
  import ColumnsDialog from "../grid/ColumnsDialog.svelte";
  import FilterBar from "../grid/FilterBar.svelte";
  import { arrange } from "../grid/layout";
  import { TableRows } from "../grid/rows.svelte";
  import type { GridSettings } from "../grid/settings.svelte";
  import Sheet from "../grid/Sheet.svelte";
  import { catalog, isWritable, type TableInfo } from "../lib/catalog.svelte";
  import { formatCount, plural } from "../lib/format";
  import { isCommand, isTyping, letterOf } from "../lib/keys";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { identityOf } from "../lib/values";
  import DropArea from "../import/DropArea.svelte";
  import Deletion from "./Deletion.svelte";
  import DocumentPanel from "./DocumentPanel.svelte";
  import { editing } from "./editing.svelte";
  import type { TableName } from "./edits";
  import type { IndexStatus } from "./indexes";
  import { rereadAll } from "./storing";

  interface Props {
    place: TableName;
    info: TableInfo;
    settings: GridSettings;
    /** Some documents of the table, whatever the filter is. */
    sample: Document[];
    indexes: IndexStatus[];
    /** Receives the number of all documents, or undefined while the grid does not show it. */
    oncount: (count: number | undefined) => void;
  }

  let { place, info, settings, sample, indexes, oncount }: Props = $props();

  // svelte-ignore state_referenced_locally
  const rows = new TableRows(place, info.primary_key);
  onDestroy(() => rows.close());

  let remover: Deletion;
  let isRemoving = false;
  let bar = $state<FilterBar>();
  let dialog = $state<"Columns" | "Change" | "Delete" | null>(null);
  /** The selected documents by their identities. They are kept even if their rows are no longer loaded. */
  let chosen = $state.raw<ReadonlyMap<string, Document>>(new Map());
  let opened = $state.raw<{ document: Document | null; isAtCursor?: true } | null>(null);
  const identity = (document: Document): string => identityOf(document, info.primary_key);
  const filtering = $derived(isFiltering(settings.filter));
  const writable = $derived(isWritable(info));
  const unknownFields = $derived(new Set(settings.filter.conditions.map(({ path }) => path[0] ?? "").filter((name) => rows.columns.length > 0 && !rows.columns.includes(name))));
  const exported = $derived.by(() => {
    const isCounted = !rows.loading && !rows.failure;
    if (filtering) return isCounted ? `The ${plural(rows.count, "document")} found` : "All documents found";
    return isCounted ? `All ${formatCount(rows.count)} documents` : "All documents";
  });

  $effect(() => {
    const { filter, sort } = settings;
    untrack(() => rows.show(filter, sort));
  });

  const firstVersion = editing.version;
  $effect(() => {
    if (editing.version !== firstVersion) untrack(() => void rows.reload());
  });

  // The selected documents may not be among the rows of another filter.
  $effect(() => {
    void rows.loading;
    chosen = new Map();
  });

  $effect(() => {
    void rows.refreshes;
    untrack(() => void deselectDeleted().catch(() => null));
  });

  $effect(() => {
    oncount(filtering || rows.loading || rows.failure ? undefined : rows.count);
    return () => oncount(undefined);
  });

  // A new field may be a column that someone has added or renamed.
  const declared = $derived(JSON.stringify(info.columns?.map(({ name }) => name) ?? []));
  const fieldCount = $derived(rows.columns.length);
  $effect(() => {
    void fieldCount;
    untrack(() => rows.refreshes > 0 && info.columns && void catalog.load());
  });
  $effect(() => {
    void declared;
    untrack(() => rows.loading || void rows.reload());
  });

  $effect(() => {
    if (rows.columns.length > 0) catalog.learnFields(place.database, place.table, rows.columns);
  });

  function choose(index: number): void {
    const next = new Map(chosen);
    const document = rows.row(index);
    if (document && !next.delete(identity(document))) next.set(identity(document), document);
    chosen = next;
  }

  function isChosen(index: number): boolean {
    const document = rows.row(index);
    return document !== undefined && chosen.has(identity(document));
  }

  const loadedRows = (): Map<string, Document> => new Map(rows.loaded().map((document) => [identity(document), document]));

  async function deselectDeleted(): Promise<void> {
    if (chosen.size === 0) return;
    const loaded = loadedRows();
    const unseen = [...chosen.values()].filter((document) => !loaded.has(identity(document)));
    const stored = unseen.length > 0 ? await rereadAll(place, unseen) : [];
    const deleted = new Set(unseen.filter((_, at) => stored[at] === null).map(identity));
    if (deleted.size > 0) chosen = new Map([...chosen].filter(([key]) => !deleted.has(key)));
  }

  function open(index: number): void {
    const document = rows.row(index);
    if (document) opened = { document, isAtCursor: true };
  }

  async function remove(): Promise<void> {
    if (isRemoving) return;
    isRemoving = true;
    // A selected document may have been edited since.
    const loaded = loadedRows();
    try {
      await editing.remove(place, [...chosen].map(([key, ticked]) => loaded.get(key) ?? ticked));
    } catch (error) {
      toasts.fail(error);
    }
    isRemoving = false;
  }

  function pressed(event: KeyboardEvent): void {
    if (!writable || isTyping(event) || document.querySelector("dialog[open]")) return;
    if (isCommand(event) && event.key.toLowerCase() === "z") {
      event.preventDefault();
      void editing.step(event.shiftKey ? "redo" : "undo", place);
    } else if (letterOf(event) === "n" && !isCommand(event)) {
      event.preventDefault();
      opened = { document: null };
    } else if ((event.key === "Delete" || event.key === "Backspace") && chosen.size > 0) remover.start();
  }
</script>

<svelte:window onkeydown={pressed} />

<DropArea place={writable ? place : null}>
{#snippet children(chooseFile)}
<div class="documents">
  <FilterBar bind:this={bar} {settings} sort={settings.sort} hint="Click a column to sort{writable ? ', type on a cell to edit' : ''}." sample={() => [...sample, ...rows.loaded()]}>
    <div class="row actions">
      {#if chosen.size > 0}
        <button class="button danger" type="button" disabled={!session.may("delete", place)} title="Delete the selected documents (Delete)" onclick={() => remover.start()}><Trash />Delete {formatCount(chosen.size)}</button>
        <button class="button" type="button" onclick={() => (chosen = new Map())}>Deselect</button>
      {/if}
      {#if writable}
        <button class="button quiet tool" type="button" aria-label="Undo" title="Undo (Ctrl Z)" disabled={!editing.can("undo", place)} onclick={() => editing.step("undo", place)}><Undo /><span>Undo</span></button>
        <button class="button quiet tool" type="button" aria-label="Redo" title="Redo (Ctrl Shift Z)" disabled={!editing.can("redo", place)} onclick={() => editing.step("redo", place)}><Redo /><span>Redo</span></button>
      {/if}
      <button class="button quiet tool" type="button" aria-label="Reload" title="Reload" onclick={() => rows.reload()}><RefreshCw /><span>Reload</span></button>
      <!-- These do not act on the selected rows. -->
      <div class="named" hidden={chosen.size > 0}>
        <button class="button quiet tool" type="button" onclick={() => (dialog = "Columns")}><Columns /><span>Columns</span></button>
        {#if writable}
          <Menu label="Edit all" bare>
            {#snippet icon()}<Pencil />{/snippet}
            <button type="button" role="menuitem" onclick={() => (dialog = "Change")}><Pencil />Change all {filtering ? "matches" : "documents"}…</button>
            {#if session.may("delete", place)}<button type="button" role="menuitem" onclick={() => (dialog = "Delete")}><Trash />Delete all {filtering ? "matches" : "documents"}…</button>{/if}
          </Menu>
          <button class="button quiet tool" type="button" title="Import a file, or drop it here" onclick={chooseFile}><Upload /><span>Import</span></button>
        {/if}
        <ExportMenu bare what={exported} name={place.table} rows={() => rows.everything()} layout={{ table: info, columns: arrange(rows.columns, settings.layout) }} />
        {#if writable}
          <button class="button primary tool" type="button" aria-label="New document" title="Insert a document (Alt n)" onclick={() => (opened = { document: null })}><Plus /><span>New <span class="noun">document</span></span></button>
        {/if}
      </div>
    </div>
  </FilterBar>
  {#if rows.failure}<p class="notice" role="alert"><Message text={rows.failure} /></p>{/if}
  <Sheet {rows} {settings} chosen={writable ? { has: isChosen } : undefined} isOpen={opened?.isAtCursor ?? false} onchoose={choose} onopen={open} onfilter={(column) => bar?.addCondition(column)}>
    <div class="empty">
      {#if rows.loading}
        <Loading text={filtering ? "Searching…" : "Loading…"} />
      {:else if rows.failure}
        <button class="button" type="button" onclick={() => rows.reload()}>Try again</button>
      {:else if filtering}
        <p class="soft">No documents match this filter.</p>
        {#each unknownFields as name (name)}<p class="soft">The table does not seem to have a column “{name}”. It may have been renamed.</p>{/each}
      {:else}
        <p class="soft">No documents yet.</p>
        {#if writable}<button class="button" type="button" onclick={() => (opened = { document: null })}><Plus />Insert the first one</button>{/if}
      {/if}
    </div>
  </Sheet>
</div>
{/snippet}
</DropArea>
<Deletion bind:this={remover} {place} ondelete={remove} />
{#if dialog === "Columns"}
  <ColumnsDialog {settings} columns={rows.columns} onclose={() => (dialog = null)} />
{:else if dialog}
  <BulkDialog verb={dialog} {rows} filter={settings.filter} onclose={() => (dialog = null)} />
{/if}
{#if opened}
  {#key opened}
    <DocumentPanel {place} {indexes} primaryKey={info.primary_key} document={opened.document} readOnly={!writable} onclose={() => (opened = null)} onopen={(document) => (opened = { document })} />
  {/key}
{/if}

<style>
  .documents {
    display: flex;
    flex-direction: column;
    height: 100%;
    background: var(--surface);
  }

  .actions {
    flex-wrap: wrap;
    gap: 2px;
  }

  .named:not([hidden]) {
    display: contents;
  }

  @media (width >= 760px) {
    .named :global(.button.tool) {
      width: auto;
      padding: 0 10px;
    }

    .named :global(.button.tool > span) {
      display: inline;
    }
  }

  @media (width < 760px) {
    .actions {
      justify-content: space-between;
      gap: 0;
      width: 100%;
    }

    .actions :global(.button.tool) {
      min-width: 36px;
      padding: 0 1px;
    }

    .noun {
      display: none;
    }
  }

  .notice {
    margin: var(--space-2) var(--space-3);
  }

  .empty {
    display: flex;
    flex-direction: column;
    align-items: center;
    justify-content: center;
    gap: var(--space-3);
    height: 100%;
  }
</style>

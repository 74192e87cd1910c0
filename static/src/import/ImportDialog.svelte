<script lang="ts">
  import { onDestroy, untrack } from "svelte";
  import { isDenied, messageOf, run, upload, write } from "../api/client";
  import { isUnknown, UNKNOWN } from "../api/outcome";
  import { reql, tableQuery } from "../api/reql";
  import { PhotonError, UNREACHABLE } from "../api/sdk";
  import type { Document } from "../api/types";
  import Dialog from "../components/Dialog.svelte";
  import Failure from "../components/Failure.svelte";
  import Grid from "../components/Grid.svelte";
  import { headingsOf } from "../grid/headings";
  import { rankColumns } from "../grid/layout";
  import { catalog } from "../lib/catalog.svelte";
  import { formatBytes, plural } from "../lib/format";
  import { router } from "../lib/router.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { isDocument } from "../lib/values";
  import { editing } from "../table/editing.svelte";
  import type { TableName } from "../table/edits";
  import EncodingChoice from "./EncodingChoice.svelte";
  import { DETECTED, parametersOf, tableNameOf, withAdvice, withOption, type Advice, type FileMessage, type Preview } from "./file";
  import FileNotice from "./FileNotice.svelte";
  import ReadingOptions from "./ReadingOptions.svelte";
  import { countAdded, describeRemains } from "./remains";

  interface Props {
    file: File;
    /** The destination of the documents. Without a table, a new one is created. */
    place: { database: string; table?: string };
    /** Number of files that wait behind this one. */
    further: number;
    /** The choices with which files without notes are imported unasked. */
    series: { database: string; conflict: string } | null;
    onnext: () => void;
    onclose: () => void;
  }

  let { file, place, further, series = $bindable(), onnext, onclose }: Props = $props();

  interface Summary {
    inserted: number;
    replaced: number;
    unchanged: number;
    errors: number;
    first_error?: string;
    note_details?: FileMessage[];
  }

  /** The server detects the format, from the name of the file or its content. */
  const ANY_FILE = "application/octet-stream";
  /** Of a larger file, only the start is sent for the preview. */
  const PREVIEW_BYTES_MAX = 64 << 20;
  const HEAD_BYTES = 4 << 20;
  const COLUMNS_SHOWN_MAX = 200;
  const CONFLICTS = [
    ["error", "are skipped and counted"],
    ["replace", "replace the documents in the table"],
    ["update", "are merged into the documents in the table"],
  ] as const;

  let chosenTable = $state<string | null>(null);
  // svelte-ignore state_referenced_locally
  let database = $state(series?.database ?? place.database);
  let chosenKey = $state<string | null>(null);
  let conflict = $state<string>(series?.conflict ?? "error");
  let reading = $state.raw(DETECTED);
  let controls: ReadingOptions | undefined = $state();
  let preview = $state.raw<Preview | null>(null);
  let isLooking = $state(true);
  let failure = $state.raw<FileMessage | null>(null);
  /** The progress between 0 and 1; null if no import is running. */
  let sent = $state<number | null>(null);
  let summary = $state.raw<Summary | null>(null);
  /** What has ended an import, other than the content of the file. */
  let trouble = $state.raw<unknown>(null);
  let isStopping = $state(false);
  /** Whether an import has ended without a summary, and must not be repeated. */
  let isOver = $state(false);
  const isEnded = $derived(summary !== null || isOver);
  guardUnsaved(() => sent !== null && !summary);
  const table = $derived(place.table ?? chosenTable ?? tableNameOf(file.name, reading.options["sheet"]));
  const primaryKey = $derived(chosenKey ?? preview?.primary_key ?? "id");
  const isBusy = $derived(isLooking || failure !== null || sent !== null);
  const isNew = $derived(catalog.find(database, table) === undefined);
  /** The table whose fields the file is compared with. */
  const existing = $derived(isNew ? null : `${database}.${table}`);
  const rows = $derived(failure ? [] : (preview?.documents ?? []));
  const notes = $derived(failure ? [] : ((summary ?? preview)?.note_details ?? []));
  /** The columns of a tabular file. */
  const described = $derived(preview?.columns ?? []);
  const columns = $derived(described.length > 0 ? described.map(({ name }) => name) : rankColumns(rows, primaryKey));
  const headings = $derived(headingsOf(catalog.find(database, table) ?? { primary_key: primaryKey, columns: preview?.needed_columns ?? [] }));
  const databases = $derived(catalog.databases.filter((name) => session.may("config", { database: name })));
  const needsEncoding = $derived(failure?.advice.some(({ settings }) => settings.some(({ parameter, value }) => parameter === "encoding" && value === undefined)) ?? false);
  let abort = new AbortController();
  let isOpen = true;
  onDestroy(() => (isOpen = false));

  function address(parameters: Record<string, string>): string {
    const path = `databases/${encodeURIComponent(database)}/tables/${encodeURIComponent(table || "imported")}/documents`;
    return `${path}?${new URLSearchParams({ name: file.name, ...parametersOf(reading), ...parameters })}`;
  }

  // Read the preview again after each choice, because documents and notes depend on it.
  $effect(() => {
    void [reading, existing];
    untrack(() => {
      if (sent === null && !isEnded) void look();
    });
  });

  async function look(): Promise<void> {
    abort.abort();
    abort = new AbortController();
    const { signal } = abort;
    const isPartial = file.size > PREVIEW_BYTES_MAX;
    const isFirstLook = preview === null && failure === null;
    isLooking = true;
    try {
      const path = address({ preview: "true", partial: String(isPartial), new_table: String(isNew) });
      preview = await upload<Preview>(path, ANY_FILE, isPartial ? file.slice(0, HEAD_BYTES) : file, () => {}, signal);
      failure = null;
    } catch (error) {
      if (signal.aborted) return;
      failure = detailsOf(error) ?? { text: messageOf(error), advice: [] };
    }
    isLooking = false;
    if (series && isFirstLook && !failure && notes.length === 0 && (isNew || place.table)) await start();
  }

  function detailsOf(error: unknown): FileMessage | undefined {
    return error instanceof PhotonError ? (error.body as { details?: FileMessage }).details : undefined;
  }

  function follow(advice: Advice): void {
    reading = withAdvice(reading, advice);
    const open = advice.settings.find(({ value }) => value === undefined);
    if (open) void controls?.focus(open.parameter);
  }

  function submitted(event: SubmitEvent): void {
    event.preventDefault();
    if (event.submitter?.getAttribute("name") === "all") series = { database, conflict };
    void start();
  }

  async function createTable(): Promise<void> {
    const needed = preview?.needed_columns ?? [];
    const options: Document = { primaryKey };
    // Documents do not keep the order of their fields.
    if (described.length > 0) options["data"] = { column_order: columns };
    if (needed.length > 0) options["columns"] = needed;
    await write(reql`r.db(${database}).tableCreate(${table}, ${options})`);
    // By default, SQL would only show the declared columns.
    if (needed.length > 0) await write(reql`r.db(${database}).table(${table}).config().update({sql: {infers_columns: true}})`);
    await catalog.load();
  }

  async function start(): Promise<void> {
    if (sent !== null) return;
    [failure, trouble, sent] = [null, null, 0];
    abort = new AbortController();
    const { signal } = abort;
    const destination = { database, table };
    try {
      if (isNew) await createTable();
      const before = await run<number>(reql`${tableQuery(database, table)}.count()`).catch((error: unknown) => (isDenied(error) ? null : Promise.reject(error)));
      if (signal.aborted) return onclose();
      await send(destination, before, signal);
    } catch (error) {
      trouble = error;
      // The table may exist now.
      void catalog.load();
    }
    sent = null;
    if (!isOpen) reportElsewhere();
  }

  /** Closing the dialog does not take an import back, so what it has left must still be said. */
  function reportElsewhere(): void {
    const problem = trouble ?? failure?.text;
    if (problem) toasts.fail(problem);
  }

  async function send(destination: TableName, before: number | null, signal: AbortSignal): Promise<void> {
    try {
      summary = await upload<Summary>(address({ conflict }), ANY_FILE, file, (part) => (sent = part), signal);
    } catch (error) {
      await explain(error, destination, before);
    }
    editing.refresh();

    // The dialog stays open for notes that the preview did not show.
    const shown = new Set(preview?.note_details?.map(({ text }) => text));
    if (summary?.errors === 0 && (summary.note_details ?? []).every(({ text }) => shown.has(text))) {
      toasts.say(`Imported ${plural(summary.inserted + summary.replaced + summary.unchanged, "document")} into ${table}.`);
      sent = null;
      next();
    }
  }

  /** Says why an upload has ended without a summary, and what it has left in the table. */
  async function explain(error: unknown, destination: TableName, before: number | null): Promise<void> {
    const isCancelled = abort.signal.aborted;
    const isLost = isUnknown(error) || (error instanceof PhotonError && error.kind === UNREACHABLE);
    isStopping = true;
    const added = await countAdded(destination, before);
    const remains = describeRemains(table, added, conflict !== "error");
    isStopping = false;

    const details = detailsOf(error);
    if (details) failure = { ...details, text: `${details.text}. ${remains}` };
    else if (isLost) trouble = new PhotonError({ kind: UNKNOWN, message: `The server has not answered, so it is unknown whether the whole file was imported. ${remains}` });
    else trouble = `${isCancelled ? "The import was cancelled." : messageOf(error)} ${remains}`;
    // A second import would store the documents without a key again.
    isOver = isCancelled || (!details && added !== 0);
  }

  /** The dialog stays during an import, to say what it has left. */
  function cancel(): void {
    if (sent === null || abort.signal.aborted) leave();
    else abort.abort();
  }

  function next(): void {
    if (further === 0) return leave();
    abort.abort();
    onnext();
  }

  function leave(): void {
    abort.abort();
    onclose();
    if (isEnded && !place.table) router.go(["tables", database, table]);
  }
</script>

<Dialog title="Import {file.name}" side onclose={cancel}>
  <form id="import" class="stack" onsubmit={submitted}>
    <p class="soft figures">{formatBytes(file.size)}{#if preview?.sheet}, sheet <strong>{preview.sheet}</strong>{/if}{#if place.table}&nbsp;into <strong>{place.table}</strong>{/if}{#if further > 0}. {plural(further, "more file follows", "more files follow")}.{/if}</p>
    {#if !place.table}
      <div class="pair">
        <label class="field"><span>Database</span>
          <select class="input" bind:value={database}>{#each databases as name (name)}<option>{name}</option>{/each}</select>
        </label>
        <label class="field"><span>Table</span><input class="input" bind:value={() => table, (name) => (chosenTable = name)} required pattern="[A-Za-z0-9_\-]+" spellcheck="false" /></label>
      </div>
      {#if isNew}
        <label class="field"><span>Primary key</span>
          <input class="input" value={primaryKey} oninput={(event) => (chosenKey = event.currentTarget.value)} list="import-fields" required spellcheck="false" />
          <small>The field by which a document is found. Documents without it get a generated key.</small>
        </label>
        <datalist id="import-fields">{#each columns as name (name)}<option value={name}></option>{/each}</datalist>
      {:else if sent === null && !isEnded}
        <p class="soft">This table exists already, so the documents are added to it.</p>
      {/if}
    {/if}
    {#if !isNew}
      <label class="field"><span>Documents whose key already exists</span>
        <select class="input" bind:value={conflict}>{#each CONFLICTS as [value, label] (value)}<option {value}>{label}</option>{/each}</select>
      </label>
    {/if}
    {#if failure}<FileNotice message={failure} isError onfollow={follow} />{/if}
    <Failure error={trouble} reveal />
    {#if !isEnded && sent === null && (needsEncoding || "encoding" in reading.options)}
      <EncodingChoice {file} chosen={reading.options["encoding"]} onchoose={(encoding) => (reading = withOption(reading, "encoding", encoding))} />
    {/if}
    {#if summary}
      {@const imported = plural(summary.inserted + summary.replaced + summary.unchanged, "document")}
      <p class="notice" class:info={summary.errors === 0} role="status">
        {imported} imported{summary.errors > 0 ? `, ${summary.errors} not. The first reason: ${summary.first_error ?? "unknown"}` : "."}
      </p>
    {/if}
    {#each notes as note, index (index)}<FileNotice message={note} onfollow={isEnded || sent !== null ? undefined : follow} />{/each}
    {#if !isEnded}<ReadingOptions bind:this={controls} {reading} {preview} onchange={(changed) => (reading = changed)} />{/if}
    {#if isLooking && !preview}<p class="soft" role="status">Reading the file…</p>{/if}
    {#if sent !== null}
      <progress class="progress" max="1" value={sent} aria-label="Sent to the server"></progress>
      {#if isStopping}<p class="soft" role="status">Counting what has been imported…</p>
      {:else if sent === 1}<p class="soft" role="status">The file has been sent. The server is writing its documents…</p>{/if}
    {/if}
  </form>
  {#if rows.length > 0}
    <h3>The first {rows.length === 1 ? "document" : plural(rows.length, "document")}{columns.length > COLUMNS_SHOWN_MAX ? `, with ${COLUMNS_SHOWN_MAX} of ${plural(columns.length, "field")}` : ""}</h3>
    <div class="preview card">
      <Grid label="Preview" columns={rows.every(isDocument) ? columns.slice(0, COLUMNS_SHOWN_MAX) : ["value"]} {headings} count={rows.length} row={(index) => rows[index]} />
    </div>
  {/if}
  {#snippet footer()}
    <button class="button" type="button" onclick={cancel}>{isEnded ? "Close" : "Cancel"}</button>
    {#if further > 0}<button class="button" type="button" disabled={sent !== null} onclick={next}>{isEnded ? "Next file" : "Skip"}</button>{/if}
    {#if !isEnded}<button class="button primary" type="submit" form="import" disabled={isBusy}>{sent === null ? "Import" : "Importing…"}</button>{/if}
    {#if !isEnded && further > 0 && !series}<button class="button" type="submit" name="all" form="import" disabled={isBusy}>Import all {further + 1} files</button>{/if}
  {/snippet}
</Dialog>

<style>
  .pair {
    display: grid;
    grid-template-columns: 1fr 1fr;
    gap: var(--space-3);
  }

  h3 {
    margin: var(--space-4) 0 var(--space-2);
    font-size: var(--text-body);
  }

  .preview {
    flex: 1;
    min-height: 200px;
    overflow: hidden;
  }
</style>

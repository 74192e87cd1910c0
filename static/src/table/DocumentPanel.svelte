<script lang="ts">
  import Trash from "@lucide/svelte/icons/trash-2";
  import { messageOf } from "../api/client";
  import { PhotonError } from "../api/sdk";
  import type { Document } from "../api/types";
  import { columnOf, isRequired } from "../column/column";
  import CodeEditor from "../components/CodeEditor.svelte";
  import EditDialog from "../components/EditDialog.svelte";
  import Failure from "../components/Failure.svelte";
  import Fields from "../document/Fields.svelte";
  import { outgoing } from "../grid/references";
  import { Attempt } from "../lib/attempt.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { session } from "../lib/session.svelte";
  import { recall, remember } from "../lib/storage";
  import { equalJson, withoutFields } from "../lib/values";
  import { printFields, printKey } from "../text";
  import Conflict from "./Conflict.svelte";
  import { templateOf } from "./declarations";
  import Deletion from "./Deletion.svelte";
  import { checkStillDeclared, editing } from "./editing.svelte";
  import { CHANGED_MEANWHILE, parseDocument, type TableName } from "./edits";
  import type { IndexStatus } from "./indexes";
  import { mergeEdits } from "./merge";
  import Similar from "./Similar.svelte";
  import { reread } from "./storing";

  interface Props {
    place: TableName;
    primaryKey: string;
    /** The document; null for a new one. */
    document: Document | null;
    /** Whether the table is a view, or the user has no permission to write. */
    readOnly?: boolean;
    /** The indexes of the table. One of vectors finds similar documents. */
    indexes?: IndexStatus[];
    onclose: () => void;
    /** Opens another document instead. */
    onopen?: (document: Document) => void;
  }

  let { place, primaryKey, document: opened, readOnly = false, indexes = [], onclose, onopen }: Props = $props();

  // svelte-ignore state_referenced_locally
  const table = { ...catalog.declarations(place), primary_key: primaryKey };
  const template = templateOf(table);
  // svelte-ignore state_referenced_locally
  const references = outgoing(place, catalog.tables);
  const required = (table.columns ?? []).flatMap(({ name }) => columnOf(table, name) ?? []).filter(isRequired);
  let remover: Deletion;
  /** The stored document on which the edit is based. After a conflict, it becomes that of the other user. */
  // svelte-ignore state_referenced_locally
  let shown = $state.raw(opened);
  /** The current document, or null if it was deleted, after the server has refused an edit of an outdated one. */
  let conflict = $state.raw<{ theirs: Document | null } | null>(null);
  // svelte-ignore state_referenced_locally
  let text = $state(shown || table.columns ? printFields(table, shown ?? template) : "{\n  \n}");
  /** Without declared columns, a new document is usually pasted, so it begins as JSON. */
  // svelte-ignore state_referenced_locally
  let view = $state<"fields" | "json" | "similar">(shown || table.columns ? recall("document", "fields") : "json");
  const vectors = $derived(shown && onopen ? indexes.filter(({ kind, ready }) => kind === "vector" && ready) : []);
  /** Whether all inputs of the fields are valid. */
  let valid = $state(true);
  const attempt = new Attempt();
  /** The document of the last attempt to save. */
  let sent: Document = {};
  /** Whether the user tried to save an invalid document. */
  let refused = $state(false);
  const typed = $derived(parseDocument(text, table, shown));
  const changed = $derived(typed.problem !== undefined || !equalJson(typed.document, shown ?? template));
  /** Defaults can make up a whole new document. */
  const savable = $derived((changed || (!shown && table.columns !== undefined)) && valid && !attempt.busy && !readOnly && !conflict);
  const merge = $derived(conflict?.theirs && shown ? mergeEdits(shown, typed.problem === undefined ? typed.document : shown, conflict.theirs) : null);
  const hasSpecial = $derived(/\b(?:r\.\w+|Buffer\.from)\(|\$reql_type\$/.test(text));
  const title = $derived(shown ? nameOf(shown, 60) : `New document in ${place.table}`);

  function nameOf(document: Document, length_max: number): string {
    return printKey(table, document)?.slice(0, length_max) ?? "a document";
  }

  async function submit(act: () => Promise<void>): Promise<void> {
    const isDone = await attempt.run(() => act().catch(explain));
    if (isDone) onclose();
    else if (conflict) attempt.error = null;
  }

  async function explain(error: unknown): Promise<never> {
    if (error instanceof PhotonError && error.status === 401) throw new Error("Your login has ended. Log in again in another tab, then save your changes here.");
    if (shown && messageOf(error) === CHANGED_MEANWHILE) {
      conflict = { theirs: await reread(place, shown) };
      editing.refresh();
    }
    throw error;
  }

  /** Continues with the other user's document as the base, and with `next` in the editor. */
  function resolve(next: Document | null | undefined): void {
    if (!conflict) return;
    if (next) text = printFields(table, next);
    shown = conflict.theirs;
    conflict = null;
    valid = true;
  }

  async function save(): Promise<void> {
    const current = typed;
    if (current.problem !== undefined) refused = true;
    else await submit(() => store(current.document));
  }

  async function store(document: Document): Promise<void> {
    const [earlier] = (attempt.isInDoubt && (await editing.settle(place))) || [];
    if (earlier?.after && equalJson(document, sent)) return;
    if (earlier?.after) {
      // The attempt without an answer was stored, so what has been typed since is a change of that document.
      shown = earlier.after;
      text = printFields(table, mergeEdits(sent, document, shown).document);
    }
    if (typed.problem !== undefined) throw new Error(typed.problem);

    const [before, after] = [shown, typed.document];
    await checkStillDeclared(place, table, Object.keys(withoutFields(after, Object.keys(before ?? {}))));
    sent = after;
    await editing.make({ label: `${before ? "Changed" : "Inserted"} ${nameOf(after, 40)} in ${place.table}.`, place, edits: [{ before, after }] });
  }

  const remove = (): Promise<void> =>
    submit(async () => {
      const isDeleted = attempt.isInDoubt && (await editing.settle(place))?.[0]?.after === null;
      if (shown && !isDeleted) await editing.remove(place, [shown]);
    });

  function pressed(event: KeyboardEvent): void {
    if ((event.ctrlKey || event.metaKey) && event.key === "s") {
      event.preventDefault();
      if (savable) void save();
    }
  }

  function choose(next: typeof view): void {
    view = next;
    valid = true;
    if (next !== "similar") remember("document", next);
  }
</script>

<svelte:window onkeydown={pressed} />

<EditDialog {title} side dirty={changed || !valid} {onclose}>
  {#if conflict}
    <Conflict
      changes={merge?.changes ?? null}
      edited={changed || !valid}
      valid={valid && typed.problem === undefined}
      onkeep={() => resolve(merge?.document)}
      ondiscard={() => resolve(conflict?.theirs)}
    />
  {/if}
  <div class="segments" role="group" aria-label="View">
    <button type="button" aria-pressed={view === "fields"} disabled={typed.problem !== undefined} onclick={() => choose("fields")}>Fields</button>
    <button type="button" aria-pressed={view === "json"} onclick={() => choose("json")}>JSON</button>
    {#if vectors.length > 0}<button type="button" aria-pressed={view === "similar"} onclick={() => choose("similar")}>Similar</button>{/if}
  </div>
  {#if view === "similar" && shown && onopen}
    <Similar {place} {primaryKey} {vectors} document={shown} {onopen} locked={changed} />
  {:else if view === "fields" && typed.problem === undefined}
    {#key shown}
      <Fields {place} document={typed.document} {table} {references} stored={shown !== null} {readOnly} onchange={(next) => (text = printFields(table, next))} bind:valid />
    {/key}
  {:else}
    <div class="edit card">
      <CodeEditor bind:value={text} label="Document as JSON" {readOnly} autofocus onrun={() => savable && save()} />
    </div>
  {/if}
  {#if view === "json" && !shown && required.length > 0}
    <p class="soft hint">Required: {required.map(({ name, label }) => `${name} (${label})`).join(", ")}.</p>
  {/if}
  {#if view === "json" && hasSpecial && !readOnly}
    <p class="soft hint">Times are written as <code>r.ISO8601("…")</code>, places as <code>r.point(longitude, latitude)</code>, binary data as <code>r.binary("text")</code> or <code>Buffer.from("…", "base64")</code>.</p>
  {/if}
  {#if attempt.error}<div class="problem"><Failure error={attempt.error} reveal /></div>{/if}
  {#if typed.problem !== undefined && refused}<p class="notice" role="alert">{typed.problem}</p>
  {:else if typed.problem !== undefined && changed && text.trim().length > 3}<p class="soft problem">{typed.problem}</p>{/if}
  {#snippet buttons(cancel)}
    {#if shown && !readOnly}
      <button class="button danger" type="button" disabled={attempt.busy || conflict !== null || !session.may("delete", place)} onclick={() => remover.start()}><Trash />Delete</button>
      <span class="spacer"></span>
    {/if}
    <button class="button" type="button" onclick={cancel}>{readOnly ? "Close" : "Cancel"}</button>
    {#if !readOnly}<button class="button primary" type="button" title="Ctrl S" disabled={!savable || typed.problem !== undefined} onclick={save}>
      {shown ? "Save" : "Insert"}
    </button>{/if}
  {/snippet}
</EditDialog>
<Deletion bind:this={remover} {place} ondelete={remove} />

<style>
  .segments {
    align-self: flex-start;
    margin-bottom: var(--space-3);
  }

  .edit {
    flex: 1;
    min-height: 200px;
    overflow: hidden;
  }

  .notice,
  .hint,
  .problem {
    margin-top: var(--space-2);
  }
</style>

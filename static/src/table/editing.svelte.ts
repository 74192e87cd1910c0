import { messageOf, run, write, type WriteSummary } from "../api/client";
import { Query, reql } from "../api/reql";
import type { Document } from "../api/types";
import { catalog } from "../lib/catalog.svelte";
import { formatCount, plural } from "../lib/format";
import { toasts } from "../lib/toasts.svelte";
import { CHANGED_MEANWHILE, editQuery, insertQuery, storedQuery, type Edit, type TableName } from "./edits";
import { EditHistory, type Step } from "./history";

/** The server has refused one document, as opposed to the whole request. */
class Refusal extends Error {}

/** A table that was dropped and created again has another id, and so another history. */
const historyName = ({ database, table }: TableName): string => JSON.stringify([database, table, catalog.find(database, table)?.id]);

/** Applies and undoes edits. Each table has a history of its own, which stays when its page is left. */
class Editing {
  /** Increases with each change, so that pages know when to reload their rows. */
  version = $state(0);
  /** How far a step with several edits is; null if none is running. */
  progress = $state<string | null>(null);
  #histories = new Map<string, EditHistory>();
  /** Increases when a history has changed. */
  #revision = $state(0);
  /** The notification with the button to undo the last step. */
  #offer = 0;
  /** Whether a step is being undone or redone, which can take a while. */
  #isStepping = false;

  canUndo(place: TableName): boolean {
    void this.#revision;
    return this.#history(place).canUndo;
  }

  canRedo(place: TableName): boolean {
    void this.#revision;
    return this.#history(place).canRedo;
  }

  /** Applies a step and returns the stored edits. Stops at the first edit that the server refuses. */
  async make(step: Step, reloads = true): Promise<Edit[]> {
    const edits: Edit[] = [];
    try {
      for (const edit of this.#withProgress(step)) edits.push(...(await store(step.place, edit)));
    } catch (error) {
      if (edits.length > 0) this.record({ ...step, label: `Stopped after ${edits.length} of ${plural(step.edits.length, "document")}.`, edits });
      throw error;
    }
    this.record({ ...step, edits });
    if (reloads) this.refresh();
    return edits;
  }

  /** Applies a step as one transaction: if the server refuses an edit, it stores none. */
  async makeAtomically(step: Step): Promise<void> {
    const table = catalog.declarations(step.place);
    const writes = step.edits.map((edit) => editQuery(step.place, table, edit));
    const summaries = await run<WriteSummary[]>(new Query(`r.expr([${writes.join(",\n")}])`), { read_mode: "serializable" });
    const skipped = summaries.filter((summary) => summary.skipped_by_triggers).length;
    const label = skipped > 0 ? `${step.label} A trigger has skipped ${plural(skipped, "document")}.` : step.label;
    this.record({ ...step, label, edits: summaries.flatMap(editsOf) });
    this.refresh();
  }

  /** Offers to undo a step that has been applied. */
  record(step: Step): void {
    this.#history(step.place).add(step);
    this.#revision += 1;
    // It always undoes the last step.
    toasts.dismiss(this.#offer);
    this.#offer = toasts.say(step.label, { label: "Undo", run: () => void this.undo(step.place) });
  }

  /** Makes pages reload rows after other changes. */
  refresh(): void {
    this.version += 1;
  }

  async undo(place: TableName): Promise<void> {
    await this.#step("Undone", (apply) => this.#history(place).undo(apply));
  }

  async redo(place: TableName): Promise<void> {
    await this.#step("Redone", (apply) => this.#history(place).redo(apply));
  }

  /** Forgets the steps of a table, whose documents no longer fit its columns. */
  forget(place: TableName): void {
    this.#histories.delete(historyName(place));
    this.#revision += 1;
    toasts.dismiss(this.#offer);
  }

  async #step(word: string, move: (apply: (step: Step) => Promise<void>) => Promise<Step | null>): Promise<void> {
    if (this.#isStepping) return;
    this.#isStepping = true;
    toasts.dismiss(this.#offer);
    try {
      const step = await move((turned) => this.#applyWherePossible(turned));
      if (step) toasts.say(`${word}: ${step.label}`);
    } catch (error) {
      toasts.fail(error);
    }
    this.#isStepping = false;
    this.#revision += 1;
    this.refresh();
  }

  /**
   * Skips documents that have been changed since, unless that leaves none. Foreign and unique keys can make an
   * edit depend on a later one, so refused edits are tried again as long as others succeed.
   */
  async #applyWherePossible(step: Step): Promise<void> {
    let skipped = 0;
    let edits = step.edits;
    while (edits.length > 0) {
      const refused = new Map<Edit, Refusal>();
      for (const edit of this.#withProgress({ ...step, edits })) {
        await store(step.place, edit).catch((error: unknown) => {
          if (messageOf(error) === CHANGED_MEANWHILE) skipped += 1;
          else if (error instanceof Refusal) refused.set(edit, error);
          else throw error;
        });
      }
      if (refused.size === edits.length) {
        // Deleted documents that refer to each other in a cycle can only return together.
        const deleted = edits.flatMap(({ before, after }) => (!before && after ? [after] : []));
        if (deleted.length < edits.length) throw [...refused.values()][0];
        await write(insertQuery(step.place, catalog.declarations(step.place), deleted));
        break;
      }
      // Reversed, a chain that was in the wrong order needs only one more round.
      edits = [...refused.keys()].reverse();
    }
    if (skipped > 0 && skipped === step.edits.length) throw new Error(CHANGED_MEANWHILE);
    if (skipped > 0) toasts.fail(`Skipped ${plural(skipped, "document")} that had been changed in the meantime.`);
  }

  *#withProgress({ edits }: Step): Generator<Edit> {
    try {
      for (const [at, edit] of edits.entries()) {
        if (edits.length > 1) this.progress = `Writing ${formatCount(at + 1)} of ${plural(edits.length, "document")}…`;
        yield edit;
      }
    } finally {
      this.progress = null;
    }
  }

  #history(place: TableName): EditHistory {
    const name = historyName(place);
    const history = this.#histories.get(name) ?? new EditHistory();
    this.#histories.set(name, history);
    return history;
  }
}

export const editing = new Editing();

/** Returns the edits of a write. Their documents are the stored ones, after defaults and write hooks. */
export function editsOf({ changes = [] }: WriteSummary): Edit[] {
  return changes.map(({ old_val, new_val }) => ({ before: old_val, after: new_val }));
}

async function store(place: TableName, edit: Edit): Promise<Edit[]> {
  const summary = await run<WriteSummary>(editQuery(place, catalog.declarations(place), edit));
  const reason = summary.first_error;
  if (reason !== undefined) throw new Refusal(reason.startsWith("Duplicate primary key") ? CHANGED_MEANWHILE : reason);
  if (summary.skipped_by_triggers) throw new Refusal("A trigger of the table has skipped this write.");
  return editsOf(summary);
}

/** Reads a document again. Null if it has been deleted. */
export function reread(place: TableName, document: Document): Promise<Document | null> {
  return run<Document | null>(reql`${storedQuery(place, catalog.declarations(place), document)}.default(null)`);
}

/** Like `reread`, for several documents. */
export function rereadAll(place: TableName, documents: readonly Document[]): Promise<(Document | null)[]> {
  const reads = documents.map((document) => reql`${storedQuery(place, catalog.declarations(place), document)}.default(null)`);
  return run<(Document | null)[]>(new Query(`r.expr([${reads.join(",")}])`));
}

/** Returns a step that deletes some documents. */
export function deletion(place: TableName, documents: Document[]): Step {
  const edits = documents.map((before) => ({ before, after: null }));
  return { label: `Deleted ${plural(documents.length, "document")} of ${place.table}.`, place, edits };
}

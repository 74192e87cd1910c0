import { isDenied, messageOf, run } from "../api/client";
import { reql, tableQuery } from "../api/reql";
import type { Document } from "../api/types";
import { catalog } from "../lib/catalog.svelte";
import { formatCount, plural } from "../lib/format";
import { toasts } from "../lib/toasts.svelte";
import { fieldOf } from "../lib/values";
import { primaryColumns, typeOfColumn, type Declarations } from "./declarations";
import { CHANGED_MEANWHILE, type Edit, type TableName } from "./edits";
import { EditHistory, reversal, type Direction, type Step } from "./history";
import { advanceIdentities, identitiesOf } from "./identity";
import { currentVersions, Doubt, KeyTaken, storeEdits, storeInAnyOrder, type Stored } from "./storing";

const WORDS = { undo: "undone", redo: "redone" } as const;
const SKIPPED_BY_TRIGGER = "A trigger of the table has skipped this write.";

/** A table that was dropped and created again has another id, and so another history. */
const historyName = ({ database, table }: TableName): string => JSON.stringify([database, table, catalog.find(database, table)?.id]);

/** Applies and undoes edits. Each table has a history of its own, which stays when its page is left. */
class Editing {
  /** Increases with each change, so that pages know when to reload their rows. */
  version = $state(0);
  /** How far a step with several edits is; null if none is running. */
  progress = $state<string | null>(null);
  #histories = new Map<string, EditHistory>();
  /** The last write of each table if its answer was lost, with what is left to do if it was stored. */
  #doubts = new Map<string, { doubt: Doubt; finish: (stored: Stored) => void }>();
  /** Increases when a history has changed. */
  #revision = $state(0);
  /** The notification with the button to undo the last step. */
  #offer = 0;
  /** Whether a step is being undone or redone, which can take a while. */
  #isStepping = false;

  can(direction: Direction, place: TableName): boolean {
    void this.#revision;
    return this.#history(place).next(direction) !== undefined;
  }

  /** Applies a step as one transaction, and returns the stored edits. */
  async make(step: Step, reloads = true): Promise<Edit[]> {
    await this.settle(step.place);
    const { edits } = await this.#write(storeNumbered(step), ({ edits, skipped }) => {
      if (skipped > 0 && edits.length === 0) throw new Error(SKIPPED_BY_TRIGGER);
      const label = skipped > 0 ? `${step.label} A trigger has skipped ${plural(skipped, "document")}.` : step.label;
      this.record({ ...step, label, edits });
    });
    if (reloads) this.refresh();
    return edits;
  }

  /** Deletes documents one by one, up to the first that the server refuses. */
  async remove(place: TableName, documents: Document[]): Promise<void> {
    const label = `Deleted ${plural(documents.length, "document")} of ${place.table}.`;
    const edits: Edit[] = [];
    try {
      for (const before of documents) {
        if (documents.length > 1) this.progress = `Deleting ${formatCount(edits.length + 1)} of ${plural(documents.length, "document")}…`;
        const stored = await storeEdits(place, [{ before, after: null }]);
        if (stored.skipped > 0) throw new Error(SKIPPED_BY_TRIGGER);
        edits.push(...stored.edits);
      }
      this.record({ label, place, edits });
    } catch (error) {
      if (edits.length > 0) this.record({ label: `Stopped after ${edits.length} of ${plural(documents.length, "document")}.`, place, edits });
      this.#noteDoubt(error, (stored) => this.record({ label: `Deleted 1 document of ${place.table}.`, place, edits: stored.edits }));
      throw error;
    } finally {
      this.progress = null;
      this.refresh();
    }
  }

  /** Finds out what has become of a write whose answer was lost. Returns its edits if it was stored, and otherwise null. */
  async settle(place: TableName): Promise<Edit[] | null> {
    const name = historyName(place);
    const open = this.#doubts.get(name);
    if (!open) return null;

    const edits = await open.doubt.resolve();
    // Another caller may have settled it during the wait.
    if (!this.#doubts.delete(name) || !edits) return edits;
    open.finish({ edits, skipped: 0 });
    this.refresh();
    return edits;
  }

  /** Offers to undo a step that has been applied. */
  record(step: Step): void {
    // It always undoes the last step.
    toasts.dismiss(this.#offer);
    if (step.edits.length === 0) return void toasts.say(step.label);

    this.#history(step.place).add(step);
    this.#revision += 1;
    this.#offer = toasts.say(step.label, { label: "Undo", run: () => void this.step("undo", step.place) });
  }

  /** Makes pages reload rows after other changes. */
  refresh(): void {
    this.version += 1;
  }

  /** Undoes or redoes a step as one transaction. */
  async step(direction: Direction, place: TableName): Promise<void> {
    if (this.#isStepping) return;
    this.#isStepping = true;
    toasts.dismiss(this.#offer);
    try {
      const step = this.#history(place).next(direction);
      // If the write without an answer was stored, the next step is no longer the one that the user means.
      const isSettled = (await this.settle(place)) !== null;
      if (step && !isSettled) await this.#revert(direction, step);
    } catch (error) {
      toasts.fail(error);
    }
    this.#isStepping = false;
    this.progress = null;
    this.refresh();
  }

  /** Forgets the steps of a table, whose documents no longer fit its columns. */
  forget(place: TableName): void {
    this.#histories.delete(historyName(place));
    this.#doubts.delete(historyName(place));
    this.#revision += 1;
    toasts.dismiss(this.#offer);
  }

  async #revert(direction: Direction, step: Step): Promise<void> {
    const { place, label } = step;
    const word = WORDS[direction];
    if (step.edits.length > 1) this.progress = `Writing ${plural(step.edits.length, "document")}…`;
    const current = await currentVersions(place, step.edits);
    const edits = step.edits.flatMap((edit, at) => reversal(catalog.declarations(place), edit, current[at] ?? null) ?? []).reverse();

    const finish = (stored: Stored): void => {
      this.#pass(direction, step, stored.edits);
      const skipped = step.edits.length - edits.length;
      if (edits.length > 0) toasts.say(`${direction === "undo" ? "Undone" : "Redone"}: ${label}`);
      if (stored.skipped > 0) toasts.fail(`A trigger has skipped ${plural(stored.skipped, "document")}.`);
      if (step.edits.length === 1 && skipped === 1) toasts.fail(`${CHANGED_MEANWHILE} This step is skipped: ${label}`);
      else if (skipped > 0) toasts.fail(`Skipped ${plural(skipped, "document")} that had been changed in the meantime.`);
    };
    if (edits.length === 0) return finish({ edits, skipped: 0 });

    try {
      await this.#write(storeInAnyOrder(place, edits), finish);
    } catch (error) {
      if (error instanceof Doubt) throw error;
      // The step stays, because its obstacle may go away. It must not bar the way to the earlier ones, though.
      this.#offer = toasts.fail(error, `Nothing was ${word}.`, { label: "Skip this step", run: () => this.#pass(direction, step, []) });
    }
  }

  #pass(direction: Direction, step: Step, edits: Edit[]): void {
    this.#history(step.place).pass(direction, step, edits);
    this.#revision += 1;
  }

  /** Calls `finish` when a write is stored, or later when that turns out. */
  async #write(writing: Promise<Stored>, finish: (stored: Stored) => void): Promise<Stored> {
    const stored = await writing.catch((error: unknown) => {
      this.#noteDoubt(error, finish);
      throw error;
    });
    finish(stored);
    return stored;
  }

  #noteDoubt(error: unknown, finish: (stored: Stored) => void): void {
    if (error instanceof Doubt) this.#doubts.set(historyName(error.place), { doubt: error, finish });
  }

  #history(place: TableName): EditHistory {
    const name = historyName(place);
    const history = this.#histories.get(name) ?? new EditHistory();
    this.#histories.set(name, history);
    return history;
  }
}

export const editing = new Editing();

/** Stores a step. If an identity draws a key that is taken, it first has to catch up with the stored ones. */
async function storeNumbered({ place, edits }: Step): Promise<Stored> {
  try {
    return await storeEdits(place, edits);
  } catch (error) {
    const key = identitiesOf(place).find(({ name }) => primaryColumns(catalog.declarations(place)).includes(name));
    const isDrawn = key && edits.some(({ before, after }) => !before && fieldOf(after ?? {}, key.name) === undefined);
    if (!(error instanceof KeyTaken) || !isDrawn) throw error;

    await advanceIdentities(place).catch((cause: unknown) => {
      throw new Error(`The next number for ${key.name} is taken, and could not be raised. ${messageOf(cause)}`, { cause });
    });
    return storeEdits(place, edits);
  }
}

/** Throws if one of the columns that `table` declares has been renamed or removed since. Its value would become a stray field. */
export async function checkStillDeclared(place: TableName, table: Declarations, fields: readonly string[]): Promise<void> {
  const declared = fields.filter((name) => typeOfColumn(table, name) !== "");
  if (declared.length === 0) return;

  const query = reql`${tableQuery(place.database, place.table)}.info()("columns").default([])("name")`;
  const current = await run<string[]>(query).catch((error: unknown) => (isDenied(error) ? declared : Promise.reject(error)));
  const gone = declared.find((name) => !current.includes(name));
  if (gone !== undefined) throw columnGone(gone);
}

export const columnGone = (name: string): Error => new Error(`Another user has renamed or removed the column ${name}. Nothing was saved.`);

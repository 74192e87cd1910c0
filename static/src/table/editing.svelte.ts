import { messageOf, write } from "../api/client";
import type { Document } from "../api/types";
import { plural } from "../lib/format";
import { toasts } from "../lib/toasts.svelte";
import { CHANGED_MEANWHILE, editQuery, type Edit, type TableName } from "./edits";
import { EditHistory, type Step } from "./history";

/** Applies and undoes edits. Shared by all tables, so that edits can still be undone after leaving a page. */
class Editing {
  canUndo = $state(false);
  canRedo = $state(false);
  /** Increases with each change, so that pages know when to reload their rows. */
  version = $state(0);
  #history = new EditHistory();
  /** The notification with the button to undo the last step. */
  #offer = 0;
  /** Whether a step is being undone or redone, which can take a while. */
  #isStepping = false;

  /** Applies a step and returns the stored edits. Stops at the first edit that the server refuses. */
  async make(step: Step, reloads = true): Promise<Edit[]> {
    const edits = await this.#apply(step);
    this.record({ ...step, edits });
    if (reloads) this.refresh();
    return edits;
  }

  /** Offers to undo a step that has been applied. */
  record(step: Step): void {
    this.#history.add(step);
    this.#changed();
    // It always undoes the last step.
    toasts.dismiss(this.#offer);
    this.#offer = toasts.say(step.label, { label: "Undo", run: () => void this.undo() });
  }

  /** Makes pages reload rows after other changes. */
  refresh(): void {
    this.version += 1;
  }

  async undo(): Promise<void> {
    await this.#step("Undone", (apply) => this.#history.undo(apply));
  }

  async redo(): Promise<void> {
    await this.#step("Redone", (apply) => this.#history.redo(apply));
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
    this.#changed();
    this.refresh();
  }

  /** Skips documents that have been changed since, unless that leaves none. */
  async #applyWherePossible(step: Step): Promise<void> {
    let skipped = 0;
    for (const edit of step.edits) {
      await write(editQuery(step.place, edit)).catch((error: unknown) => {
        skipped += 1;
        if (messageOf(error) !== CHANGED_MEANWHILE || skipped === step.edits.length) throw error;
      });
    }
    if (skipped > 0) toasts.fail(`Skipped ${plural(skipped, "document")} that had been changed in the meantime.`);
  }

  /** Returns the edits with the stored documents, which a write hook may have changed. */
  async #apply(step: Step): Promise<Edit[]> {
    const made: Edit[] = [];
    for (const edit of step.edits) {
      const summary = await write(editQuery(step.place, edit));
      const change = summary.changes?.[0];
      made.push(change ? { key: edit.key, before: change.old_val, after: change.new_val } : edit);
    }
    return made;
  }

  #changed(): void {
    this.canUndo = this.#history.canUndo;
    this.canRedo = this.#history.canRedo;
  }
}

export const editing = new Editing();

/** Returns a step that deletes some documents. */
export function deletion(place: TableName, primaryKey: string, documents: Document[]): Step {
  const edits = documents.map((before) => ({ key: before[primaryKey] ?? null, before, after: null }));
  return { label: `Deleted ${plural(documents.length, "document")} of ${place.table}.`, place, edits };
}

import type { Document } from "../api/types";
import { equalJson, fieldOf, withoutFields } from "../lib/values";
import { stampedFields, type Declarations } from "./declarations";
import type { Edit, TableName } from "./edits";

/** Edits that are applied and undone together. */
export interface Step {
  label: string;
  place: TableName;
  edits: Edit[];
}

export type Direction = "undo" | "redo";

/** Maximum number of steps. */
export const STEPS_MAX = 100;

/** Steps that can be undone and redone. Each has the edits that were made last, so both directions take those back. */
export class EditHistory {
  #steps: Record<Direction, Step[]> = { undo: [], redo: [] };

  next(direction: Direction): Step | undefined {
    return this.#steps[direction].at(-1);
  }

  /** Adds a step. Steps that were undone can no longer be redone. */
  add(step: Step): void {
    this.#steps = { undo: [...this.#steps.undo, step].slice(-STEPS_MAX), redo: [] };
  }

  /** Moves past a step, which `edits` have taken back. Without any, the step is forgotten. */
  pass(direction: Direction, step: Step, edits: Edit[]): void {
    this.#steps[direction] = this.#steps[direction].filter((other) => other !== step);
    if (edits.length > 0) this.#steps[direction === "undo" ? "redo" : "undo"].push({ ...step, edits });
  }
}

/** The fields in which two versions differ, apart from those that every write renews. */
function changedFields(table: Declarations, left: Document, right: Document): string[] {
  const names = Object.keys(withoutFields({ ...left, ...right }, stampedFields(table)));
  return names.filter((name) => !equalJson(fieldOf(left, name), fieldOf(right, name)));
}

/** Whether the current version of a document has what an edit has written. */
export function showsEdit(table: Declarations, { before, after }: Edit, current: Document | null): boolean {
  if (!after || !current) return after === current;
  if (!before) return true;
  return changedFields(table, before, after).every((name) => equalJson(fieldOf(current, name), fieldOf(after, name)));
}

/** Returns the edit that takes another one back, and keeps what others have changed since. Null if it would destroy that. */
export function reversal(table: Declarations, edit: Edit, current: Document | null): Edit | null {
  const { before, after } = edit;
  if (!showsEdit(table, edit, current)) return null;
  if (!after || !current) return { before: null, after: before };
  if (!before) return changedFields(table, after, current).length === 0 ? { before: current, after: null } : null;

  const changed = changedFields(table, before, after);
  const restored = Object.entries(before).filter(([name]) => changed.includes(name));
  return { before: current, after: { ...withoutFields(current, changed), ...Object.fromEntries(restored) } };
}

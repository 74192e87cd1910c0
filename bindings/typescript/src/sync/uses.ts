/** Finds out how the function of a write uses the old row, so that it loses no concurrent write. The replicas of Node.js and Python do the same. */

import { TERMS as T } from "../terms.js";
import { isDocument } from "../values.js";
import { isTerm, MAKE_ARRAY, type Wire } from "../wire.js";
import { isRow } from "./expressions.js";
import { order } from "./json.js";
import type { FieldUse } from "./types.js";

type Note = (path: string[], kind: FieldUse["kind"]) => void;

/** `body` gives the changes of an update, or the row of a replacement. */
export function usesOf(body: Wire | undefined): FieldUse[] {
  const found = new Map<string, FieldUse>();
  noteValue(body, [], (path, kind) => {
    const key = JSON.stringify(path);
    // Unlike uses of one field cannot be merged.
    found.set(key, { path, kind: (found.get(key)?.kind ?? kind) === kind ? kind : "read" });
  });
  return [...found.values()];
}

/** Looks at the term that gives the field at a path its new value. */
function noteValue(wire: Wire | undefined, path: string[], note: Note): void {
  if (isDocument(wire)) return Object.entries(wire).forEach(([name, part]) => noteValue(part, [...path, name], note));
  if (order(pathOf(wire), path) === 0) return;

  const kind = kindOf(wire);
  const operands: Wire[] = [];
  let base: Wire | undefined = wire;
  for (; kind && Array.isArray(base) && kindOf(base) === kind; base = base[1][0]) operands.push(...base[1].slice(1));
  // A merge takes a missing value for zero, or for an empty set.
  if (isTerm(base, T.default.id) && isEmpty(base[1][1])) base = base[1][0];
  if (!kind || order(pathOf(base), path) !== 0) return noteReads(wire, note);

  note(path, kind);
  for (const operand of operands) noteReads(operand, note);
}

const isEmpty = (wire: Wire | undefined): boolean => wire === 0 || (isTerm(wire, MAKE_ARRAY) && wire[1].length === 0);

function kindOf(wire: Wire | undefined): FieldUse["kind"] | undefined {
  if (isTerm(wire, T.add.id, T.sub.id)) return "counter";
  return isTerm(wire, T.setInsert.id, T.setDifference.id) ? "set" : undefined;
}

function noteReads(wire: Wire | undefined, note: Note): void {
  const path = pathOf(wire);
  if (path) return note(path, "read");
  for (const part of Array.isArray(wire) ? wire[1] : isDocument(wire) ? Object.values(wire) : []) noteReads(part, note);
}

/** The path of the field that a term takes from the old row. */
function pathOf(wire: Wire | undefined): string[] | undefined {
  if (!isTerm(wire, T.bracket.id, T.getField.id)) return isRow(wire) ? [] : undefined;
  const [object, name] = wire[1];
  const outer = pathOf(object);
  return outer && typeof name === "string" ? [...outer, name] : undefined;
}

/** The texts of arrays, in brackets or in PostgreSQL's braces. */

/** A quoted text, or any other character. */
const PIECE = /"(?:[^"\\]|\\[^])*"|[^]/g;

/** Returns the elements as they are written, with their quotes. Null if the brackets or quotes do not match. */
export function splitList(text: string): string[] | null {
  const inner = /^\[([^]*)\]$/.exec(text)?.[1] ?? /^\{([^]*)\}$/.exec(text)?.[1];
  if (inner === undefined) return null;
  if (inner.trim() === "") return [];

  const items = [""];
  let depth = 0;
  for (const [piece] of inner.matchAll(PIECE)) {
    if (["[", "{", "("].includes(piece)) depth += 1;
    if (["]", "}", ")"].includes(piece)) depth -= 1;
    if (piece === '"' || depth < 0) return null;

    if (piece === "," && depth === 0) items.push("");
    else items[items.length - 1] += piece;
  }

  const trimmed = items.map((item) => item.trim());
  return depth === 0 && !trimmed.includes("") ? trimmed : null;
}

export function joinInBraces(items: readonly (string | null)[]): string {
  return `{${items.map((item) => (item === null ? "NULL" : `"${item.replaceAll(/["\\]/g, "\\$&")}"`)).join(",")}}`;
}

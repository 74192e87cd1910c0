import { Query, reql } from "../api/reql";
import type { Document } from "../api/types";
import { binaryLength, fieldOf, typeOf } from "../lib/values";

/** The languages of text indexes. */
export const LANGUAGES =
  "Arabic Danish Dutch English Finnish French German Greek Hungarian Italian Norwegian Portuguese Romanian Russian Spanish Swedish Tamil Turkish".split(" ");

/** The metrics of vector indexes, with their labels. */
export const METRICS = { cosine: "Cosine (usual for embeddings)", l2: "Euclidean (l2)", dot: "Dot product" };

/** Returns the length of the first vector in a field: an array of numbers, or binary data of 32-bit floats. */
export function dimensionsOf(documents: readonly Document[], field: string): number | null {
  for (const document of documents) {
    const value = fieldOf(document, field) ?? null;
    if (Array.isArray(value) && value.length > 0 && value.every((item) => typeof item === "number")) return value.length;
    const floats = typeOf(value) === "binary" ? binaryLength(value as Document) / Float32Array.BYTES_PER_ELEMENT : 0;
    if (floats > 0 && Number.isInteger(floats)) return floats;
  }
  return null;
}

/** A row of `indexStatus`. */
export interface IndexStatus {
  index: string;
  ready: boolean;
  outdated: boolean;
  multi: boolean;
  geo: boolean;
  unique?: boolean;
  /** How the index is searched, for example `text`. Missing if it has an order. */
  kind?: string;
  query: string;
  progress?: number;
  error?: string;
}

/** Returns the function of an index without the enclosing call. */
export function functionOfIndex({ query }: { query: string }): string {
  const match = /^(?:r\.)?indexCreate\(\s*("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')\s*,\s*([\s\S]*)\)$/.exec(query);
  return arrowForm((match?.[2] ?? query).replace(/,\s*\{[^{}]*\}$/, "").trim());
}

/** Whether an index contains the documents in the order of a field, and can be used. */
export function ordersBy(status: IndexStatus, field: string): boolean {
  const name = JSON.stringify(field);
  const isField = [`row => row(${name})`, `r.row(${name})`].includes(functionOfIndex(status));
  return status.ready && !status.multi && !status.geo && status.kind === undefined && isField;
}

/** Simplifies a function: `function(_var1) { return _var1.getField("a"); }` becomes `row => row("a")`. */
export function arrowForm(text: string): string {
  const match = /^function\s*\(([^)]*)\)\s*\{\s*return\s+([\s\S]*?);?\s*\}$/.exec(text);
  if (!match) return text;
  // Functions with `r.row` have no named parameter.
  if (/\br\.row\b/.test(match[2] ?? "")) return match[2] ?? "";
  const names = (match[1] ?? "").split(",").map((name) => name.trim());
  const shown = names.length === 1 ? ["row"] : names;
  const body = names.reduce((part, name, at) => part.replaceAll(new RegExp(`\\b${name}\\b`, "g"), shown[at] ?? name), match[2] ?? "");
  const head = shown.length === 1 ? shown[0] : `(${shown.join(", ")})`;
  return `${head} => ${body.replaceAll(/\.getField\(/g, "(")}`;
}

/** Returns the function of a write hook without the enclosing call. */
export function functionOfHook(query: string): string {
  return arrowForm(/^(?:r\.)?setWriteHook\(([\s\S]*)\)$/.exec(query)?.[1] ?? query);
}

/** Converts a field name to a term. Dots select nested fields (`address.city`), unless the table is known to have a field of this name. */
export function fieldQuery(path: string, known: readonly string[] = [], document = "r.row"): Query {
  const whole = [path, path.trim()].find((name) => known.includes(name));
  return (whole === undefined ? path.trim().split(".") : [whole]).reduce((row, part) => reql`${row}(${part})`, new Query(document));
}

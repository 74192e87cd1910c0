import { Query, reql } from "../api/reql";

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
export function fieldQuery(path: string, known: readonly string[] = []): Query {
  const whole = [path, path.trim()].find((name) => known.includes(name));
  return (whole === undefined ? path.trim().split(".") : [whole]).reduce((row, part) => reql`${row}(${part})`, new Query("r.row"));
}

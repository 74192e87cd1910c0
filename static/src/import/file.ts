import type { Json } from "../api/types";

/** Derives the name of a table from that of a file. Each chosen sheet of a workbook gets a table of its own. */
export function tableNameOf(file: string, sheet = ""): string {
  const name = `${file.replace(/\.[^.]+(?:\.gz)?$/i, "")} ${sheet}`.normalize("NFKD").replaceAll(/\p{M}/gu, "");
  return name.replaceAll(/[^A-Za-z0-9_-]+/g, "_").replaceAll(/^_+|_+$/g, "") || "imported";
}

/** A parameter that the server suggests. Without a value, the user has to supply one. */
export interface Setting {
  parameter: string;
  value?: string;
}

/** One way to read a file differently. */
export interface Advice {
  /** What the settings achieve; empty if their values say it all. */
  purpose: string;
  settings: Setting[];
}

/** A note or an error about a file. */
export interface FileMessage {
  text: string;
  advice: Advice[];
}

/** What the server has found in a file. */
export interface Preview {
  documents: Json[];
  /** The columns of a tabular file with their types. */
  columns: { name: string; type: string }[];
  /** The columns that a new table has to declare to keep all digits. */
  needed_columns: { name: string; type: string }[];
  note_details?: FileMessage[];
  format: string;
  /** The sheet of a workbook. */
  sheet?: string;
  /** The primary key that the documents had where they come from. */
  primary_key?: string;
}

/** The user's choices for reading a file. Everything else is detected. */
export interface Reading {
  /** Parameters of the request, apart from the types. */
  options: Readonly<Record<string, string>>;
  /** The types of columns. It is a map, because a column may have any name. */
  types: ReadonlyMap<string, string>;
}

export const DETECTED: Reading = { options: {}, types: new Map() };

/** Options that change the names of the columns, so that chosen types would not fit. */
const RENAMING = new Set(["format", "sheet", "encoding", "delimiter", "no_quotes", "header_line", "no_header", "custom_header"]);

/** Sets an option. An empty value returns it to detection. */
export function withOption(reading: Reading, parameter: string, value: string): Reading {
  const replaced = new Set([parameter]);
  if (parameter === "no_header") replaced.add("header_line");
  if (parameter === "header_line") replaced.add("no_header");
  // Most options only exist for one format.
  const kept = Object.entries(reading.options).filter(([name]) => (parameter === "format" ? name === "encoding" : !replaced.has(name)));
  const options = Object.fromEntries(value === "" ? kept : [...kept, [parameter, value]]);
  return { options, types: RENAMING.has(parameter) ? new Map() : reading.types };
}

/** Sets the type of a column. `auto` returns it to detection. */
export function withType(reading: Reading, column: string, type: string): Reading {
  const types = new Map(reading.types);
  if (type === "auto") types.delete(column);
  else types.set(column, type);
  return { ...reading, types };
}

/** Applies those settings of an advice that have a value. */
export function withAdvice(reading: Reading, { settings }: Advice): Reading {
  return settings.reduce((changed, { parameter, value }) => {
    if (value === undefined) return changed;
    const [, column, type] = (parameter === "types" && /^auto,(.*):(\w+)$/s.exec(value)) || [];
    return column !== undefined && type ? withType(changed, column, type) : withOption(changed, parameter, value);
  }, reading);
}

/** The parameters of a request. */
export function parametersOf({ options, types }: Reading): Record<string, string> {
  const typed = [...types].map(([column, type]) => `${column}:${type}`);
  return typed.length > 0 ? { ...options, types: ["auto", ...typed].join(",") } : { ...options };
}

/** The text of the button for an advice. An ellipsis shows that it needs further input. */
export function labelOf({ purpose, settings }: Advice): string {
  const words = settings.map(({ parameter, value = "" }) => {
    if (parameter === "decimal") return `decimal ${value}`;
    if (parameter === "format") return `read as ${value.toUpperCase()}`;
    if (parameter === "sheet") return `sheet “${value}”`;
    return parameter === "dates" ? value.replace("-", " ") : value;
  });
  const label = purpose || words.join(", ");
  return label.charAt(0).toUpperCase() + label.slice(1) + (settings.some(({ value }) => value === undefined) ? "…" : "");
}

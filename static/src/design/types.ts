/** The types of columns, and the defaults that suit them. */
import { isIntegerType } from "../column/column";
import type { Column, DefaultKind } from "./model";

export const TYPE_GROUPS: [label: string, types: string[]][] = [
  ["Text", ["text", "varchar", "char", "uuid"]],
  ["Numbers", ["integer", "bigint", "smallint", "numeric", "double precision", "real"]],
  ["Time", ["timestamptz", "timestamp", "date", "time", "interval"]],
  ["Others", ["boolean", "jsonb", "json", "bytea"]],
  ["Files", ["file", "file[]"]],
  ["Arrays", ["text[]", "integer[]", "bigint[]", "numeric[]", "double precision[]", "boolean[]", "uuid[]", "date[]", "timestamptz[]"]],
];

export const DEFAULT_LABELS: Record<Exclude<DefaultKind, "other">, string> = {
  none: "no default",
  value: "a value",
  identity: "next number",
  now: "current time",
  uuid: "random UUID",
  empty: "empty list",
};

type Typed = Pick<Column, "type" | "size">;

/** `numeric(8, 2)[]` has the type `numeric[]` and the size `8, 2`. */
export function splitType(full: string): Typed {
  return { type: full.replace(/\(.*\)/, ""), size: /\((.*)\)/.exec(full)?.[1] ?? "" };
}

/** The type with its size, in the server's spelling. */
export function fullType({ type, size }: Typed): string {
  if (sizeExample(type) === null || size.trim() === "") return type;
  const [length, scale = 0] = size.split(",").map(Number);
  return type.replace(/^\w+/, (name) => (name === "numeric" ? `${name}(${length}, ${scale})` : `${name}(${length})`));
}

/** An example of a size, if the type has one. */
export function sizeExample(type: string): string | null {
  return type.startsWith("numeric") ? "8, 2" : /^(?:var)?char/.test(type) ? "40" : null;
}

export function isValidSize({ type, size }: Typed): boolean {
  return sizeExample(type) === null || (type.startsWith("numeric") ? /^\s*(?:\d{1,4}\s*(?:,\s*\d{1,4}\s*)?)?$/ : /^\s*(?:\d{1,8}\s*)?$/).test(size);
}

export function defaultKindsOf(type: string): Exclude<DefaultKind, "other">[] {
  if (type === "" || type === "file") return ["none"];
  if (type === "file[]") return ["none", "empty"];
  if (isIntegerType(type)) return ["none", "value", "identity"];
  if (["timestamptz", "timestamp", "date"].includes(type)) return ["none", "value", "now"];
  return type === "uuid" || type === "text" ? ["none", "value", "uuid"] : ["none", "value"];
}

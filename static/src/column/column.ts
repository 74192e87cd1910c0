/** What the grid and its forms need to know about a declared column. */
import { fieldOf } from "../lib/values";
import { defaultOf, primaryColumns, type Declarations, type FileLimits } from "../table/declarations";

export interface Column {
  name: string;
  /** The type of its values or of their elements, such as `numeric(8, 2)`. An enum is a `text`, and a file a `jsonb`. */
  scalar: string;
  isArray: boolean;
  /** The type as SQL names it. */
  label: string;
  /** The words of an enum, in their order. */
  choices: string[] | null;
  isNullable: boolean;
  /** What the server fills in if a new document lacks the field. */
  initial: string | null;
  /** The expression of a generated column. */
  generated: string | null;
  /** Present for a column of files. */
  files?: FileLimits;
}

/** What a primary key without a default gets. */
export const RANDOM_UUID = "random UUID";

export const isTextType = (type: string): boolean => /^(?:text|varchar|char)(?:\(.*\))?$/.test(type);
export const isIntegerType = (type: string): boolean => /^(?:smallint|integer|bigint)$/.test(type);
export const isFloatType = (type: string): boolean => type === "real" || type === "double precision";
export const isNumberType = (type: string): boolean => isIntegerType(type) || isFloatType(type) || /^numeric(?:\(.*\))?$/.test(type);
export const isJsonType = (type: string): boolean => type === "json" || type === "jsonb";
export const isFileType = (type: string): boolean => type === "file" || type === "file[]";
export const isMomentType = (type: string): boolean => ["date", "timestamp", "timestamptz"].includes(type);

/** Whether any text is a value of the column, so that an empty input is not null. */
export const holdsText = ({ scalar, isArray, choices }: Column): boolean => isTextType(scalar) && !isArray && !choices;

/** Whether a new document is refused without a value. */
export const isRequired = ({ isNullable, initial, generated }: Column): boolean => !isNullable && initial === null && generated === null;

/** Returns undefined for a field without a declaration. */
export function columnOf(table: Declarations, name: string): Column | undefined {
  const declared = table.columns?.find((column) => column.name === name);
  if (!declared) return undefined;

  const note = fieldOf(table.sql?.columns ?? {}, name);
  const isArray = declared.type.endsWith("[]");
  const holdsFiles = isFileType(declared.type);
  const scalar = holdsFiles ? "jsonb" : declared.type.replace(/\[\]$/, "");

  // The server generates a missing primary key, if its type can hold a UUID.
  const getsUuid = name === table.primary_key && ["text", "varchar", "uuid"].includes(declared.type);

  return {
    name,
    scalar,
    isArray,
    label: note?.enumeration ? declared.type.replace(scalar, () => note.enumeration?.name ?? scalar) : declared.type,
    choices: note?.enumeration?.labels ?? null,
    isNullable: declared.nullable !== false && !primaryColumns(table).includes(name),
    initial: declared.identity ? "next number" : (defaultOf(table, declared) ?? (getsUuid ? RANDOM_UUID : null)),
    generated: note?.generated ?? null,
    ...(holdsFiles && { files: declared }),
  };
}

/** The column for one element of an array. */
export const elementOf = (column: Column): Column => ({ ...column, isArray: false, label: column.label.replace(/\[\]$/, "") });

/** The digits after the point of a `numeric(p, s)`. Null for other types. */
export function scaleOf(scalar: string): number | null {
  const digits = /^numeric\(\d+, (\d+)\)$/.exec(scalar)?.[1];
  return digits === undefined ? null : Number(digits);
}

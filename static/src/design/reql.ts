/** The queries of ReQL for a design. They declare columns and keys, and rewrite no document. */
import { Query, reql, tableQuery } from "../api/reql";
import type { Document, Json } from "../api/types";
import { isFileType } from "../column/column";
import { equalJson, withoutFields } from "../lib/values";
import { HIDDEN_KEY } from "../table/declarations";
import type { TableName } from "../table/edits";
import { valueOfType } from "../text";
import { changesOf } from "./changes";
import { limitsOf } from "./files";
import { emptyDesign, namesOf, needsValue, referencesOf, type Column, type Design } from "./model";
import { fullType } from "./types";

type Lists = Record<"columns" | "unique_keys" | "foreign_keys", Document[]>;

/** `options` are further ones of `tableCreate`. */
export function createInReql(place: TableName, design: Design, options: Document): Query {
  const primary = namesOf(design, design.primary);
  const key: Document = primary.length > 1 ? { primary_key: HIDDEN_KEY, key_columns: primary } : { primary_key: primary[0] ?? HIDDEN_KEY };
  const lists = Object.entries(listsOf(place, emptyDesign(), design, [])).filter(([, list]) => list.length > 0);
  return reql`r.db(${place.database}).tableCreate(${place.table}, ${printSettings({ ...key, ...options, ...Object.fromEntries(lists) })})`;
}

/** Returns the update of the lists that have changed, or null if none has. `indexes` are those of the table. */
export function alterInReql(place: TableName, indexes: readonly string[], before: Design, after: Design): Query | null {
  const old = listsOf(place, before, before, indexes);
  const changed = Object.entries(listsOf(place, before, after, indexes)).filter(([name, list]) => !equalJson(list, old[name as keyof Lists]));
  return changed.length > 0 ? reql`${tableQuery(place.database, place.table)}.config().update(${printSettings(Object.fromEntries(changed))})` : null;
}

function listsOf(place: TableName, before: Design, after: Design, indexes: readonly string[]): Lists {
  const changes = changesOf(before, after);
  const taken = new Set([...indexes, ...(after.primary.length === 1 ? namesOf(after, after.primary) : [])]);
  // A key gets an index of its name, and the index of a removed foreign key stays.
  const unusedName = (columns: string[]): string => {
    const joined = columns.join("_");
    let name = joined;
    for (let number = 2; taken.has(name); number++) name = `${joined}_${number}`;
    taken.add(name);
    return name;
  };
  const named = (ids: string[], stored?: { name: string; columns: string[] }): Document => {
    const columns = namesOf(after, ids);
    return { name: stored && equalJson(stored.columns, columns) ? stored.name : unusedName(columns), columns };
  };
  const columns = after.columns.filter(({ type }) => type !== "").map((column) => {
    const { stored } = column;
    const kept = changes.kept.find(({ old }) => old.id === column.id);
    const initial = stored && !kept?.hasNewDefault ? withoutFields({ ...stored } as Document, ["name", "type", "nullable", "bytes_max", "types", "thumbnails"]) : defaultOf(column);
    const limits = isFileType(column.type) ? (limitsOf(column.files) as Document) : {};
    return { name: column.name, type: stored && !kept?.isRetyped ? stored.type : fullType(column), ...(needsValue(after, column) && { nullable: false }), ...initial, ...limits };
  });
  const unique_keys = after.uniques.map((key) => named(key.columns, key.stored));
  const foreign_keys = after.foreigns.map((key) => {
    const { database, table } = key.target ?? place;
    const { on_update = "restrict", deferred } = key.stored ?? {};
    return {
      ...named(key.columns, key.stored),
      ...(database !== place.database && { db: database }),
      table,
      references: referencesOf(after, key),
      on_delete: key.onDelete,
      ...(on_update !== "restrict" && { on_update }),
      ...(deferred && { deferred }),
    };
  });
  return { columns, unique_keys, foreign_keys };
}

function defaultOf({ type, defaultKind, defaultText }: Column): Document {
  switch (defaultKind) {
    case "value":
      return { default: valueOfType(type, defaultText) };
    case "identity":
      return { identity: true };
    case "now":
      return { default_function: type === "date" ? "() => r.now().date()" : "() => r.now()" };
    case "uuid":
      return { default_function: "() => r.uuid()" };
    case "empty":
      return { default: [] };
    default:
      return {};
  }
}

/** Prints options with a line for each column and key. Only our own names are unquoted; all values are JSON. */
function printSettings(settings: Document): Query {
  const entry = (fields: Json): string => `{${Object.entries(fields as Document).map(([name, value]) => `${name}: ${JSON.stringify(value)}`).join(", ")}}`;
  const isList = (value: Json): value is Json[] => Array.isArray(value) && typeof value[0] === "object";
  if (!Object.values(settings).some(isList)) return new Query(entry(settings));
  const lines = Object.entries(settings).map(([name, value]) => `${name}: ${isList(value) ? `[\n    ${value.map(entry).join(",\n    ")}\n  ]` : JSON.stringify(value)}`);
  return new Query(`{\n  ${lines.join(",\n  ")}\n}`);
}

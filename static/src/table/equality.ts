/** Finds stored values. SQL writes times with microseconds, which no literal of ReQL equals. */
import { Query, reql } from "../api/reql";
import type { Document, Json } from "../api/types";
import { hasMicroseconds, isDocument, typeOf } from "../lib/values";

const MILLISECOND_S = 0.001;

/** Compares with a time, to the microsecond. False for other types. */
export function compareTime(field: Query, operator: string, time: Document): Query {
  return reql`${field}.typeOf().eq("PTYPE<TIME>").and(${field}.toEpochTime().${new Query(operator)}(${time["epoch_time"] ?? null}))`;
}

/** Like `field.eq(value)`. */
export function equals(field: Query, value: Json): Query {
  if (!hasMicroseconds(value)) return reql`${field}.eq(${value})`;
  if (typeOf(value) === "time") return compareTime(field, "eq", value as Document);
  const parts: [string | number, Json][] = Array.isArray(value) ? [...value.entries()] : Object.entries(value as Document);
  const tests = parts.map(([name, part]) => equals(reql`${field}(${name})`, part));
  return reql`r.and(${field}.typeOf().eq(${typeOf(value).toUpperCase()}), ${field}.count().eq(${parts.length}), ${new Query(tests.join(", "))}).default(false)`;
}

/** Selects the document with a primary key. Without one, the result is null or an error that `default` catches. */
export function byKey(table: Query, primaryKey: string, key: Json): Query {
  if (!hasMicroseconds(key)) return reql`${table}.get(${key})`;
  return reql`${table}.between(${shifted(key, -MILLISECOND_S)}, ${shifted(key, MILLISECOND_S)}).filter(row => ${equals(reql`row(${primaryKey})`, key)}).nth(0)`;
}

function shifted(key: Json, seconds: number): Json {
  if (Array.isArray(key)) return key.map((part) => shifted(part, seconds));
  return isDocument(key) && hasMicroseconds(key) ? { ...key, epoch_time: Number(key["epoch_time"]) + seconds } : key;
}

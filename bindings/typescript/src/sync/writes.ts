/** The writes that a replica evaluates. Each changes all of its rows, or none. */

import type { Json } from "../connection.js";
import { misuse, type PhotonError, unsent } from "../error.js";
import { TERMS as T } from "../terms.js";
import type { WriteResult } from "../types.js";
import { decode } from "../values.js";
import { isTerm, type Term, type Wire } from "../wire.js";
import { storedRow } from "./columns.js";
import { ABSENT, bodyOf, compile, type Scope, WRONG_TYPE } from "./expressions.js";
import { type Field, fieldIn, hasFields, isPlain, order, secondsOf, timeOf, typeOf } from "./json.js";
import { keyOf, planOf, type Views } from "./reads.js";
import { keyText, type Row, type RowWrite, type TableFacts } from "./records.js";
import { Selection } from "./results.js";
import { isTable, optionsOf, unsupported } from "./terms.js";
import { DAY_SECONDS, keepMicroseconds } from "./times.js";
import type { FieldUse } from "./types.js";
import { usesOf } from "./uses.js";
import type { TableView } from "./view.js";

export const WRITES = [T.insert.id, T.update.id, T.replace.id, T.delete.id];
const OPTIONS = ["durability", "return_changes", "non_atomic"];
/** Only the server knows the stored forms of these types. */
const TEXT_SEARCH = /^(?:tsvector|tsquery|regconfig)/;

export const failed = (message: string): PhotonError => unsent("WriteFailed", message);

/** Merges as `update` does. */
function updated(current: Field, change: Wire | undefined, evaluate: (wire: Wire | undefined) => Json): Field {
  if (Array.isArray(change) && change[0] === T.literal.id) return change[1].length === 0 ? undefined : evaluate(change[1][0]);
  if (!isPlain(change)) return merged(current, evaluate(change));
  checkMergeable(current, change);
  const fields = Object.entries(change as Record<string, Wire>).map(([name, part]) => [name, updated(fieldIn(current, name), part, evaluate)]);
  return Object.fromEntries(Object.entries({ ...(isPlain(current) ? current : {}), ...Object.fromEntries(fields) }).filter(([, value]) => value !== undefined)) as Row;
}

/** A row as the server would store it. */
export function validated(row: Row, columns: TableFacts["columns"]): Row {
  return storedRow(row, columns, (name, type) => {
    throw failed(`Column \`${name}\` has the type ${type}, and cannot hold this value.`);
  });
}

function withDefaults(row: Row, columns: TableFacts["columns"] = []): Row {
  const defaults = columns.filter((column) => column.default !== undefined).map((column) => [column.name, column.default]);
  return { ...(Object.fromEntries(defaults) as Row), ...row };
}

/** What the server will probably store in the fields that a new row lacks. */
function estimatesFor(row: Row, { facts, now }: Scope): Row {
  const today = timeOf(Math.floor(secondsOf(now)! / DAY_SECONDS) * DAY_SECONDS);
  const missing = Object.entries(facts.estimates ?? {}).filter(([name]) => !Object.hasOwn(row, name));
  return storedRow(Object.fromEntries(missing.map(([name, kind]) => [name, kind === "now" ? now! : kind === "today" ? today : kind.uid])), facts.columns);
}

/** The primary key that the key columns of a row form, if its table has some. */
function compositeKeyOf(row: Row, { key_columns = [] }: TableFacts): Json | undefined {
  const parts = key_columns.map((name) => fieldIn(row, name) ?? null);
  if (parts.includes(null)) throw failed(`The columns of the primary key must have values: ${key_columns.join(", ")}.`);
  return parts.length > 0 ? parts : undefined;
}

/** The server merges the fields of times and geometries like those of any object, which leaves no valid value. */
function checkMergeable(current: Field, change: Json): void {
  if (hasFields(current) && hasFields(change) && typeOf(current) !== typeOf(change)) throw misuse("An object cannot be merged with a time or a geometry. Replace it with `r.literal`.");
}

function merged(current: Field, change: Json): Json {
  checkMergeable(current, change);
  if (!isPlain(current) || !isPlain(change)) return change;
  return { ...current, ...Object.fromEntries(Object.entries(change).map(([name, part]) => [name, merged(fieldIn(current, name), part)])) };
}

/** The changes of one query. */
export class Write {
  readonly writes: RowWrite[] = [];
  readonly result: WriteResult<unknown> = { inserted: 0, replaced: 0, unchanged: 0, deleted: 0, skipped: 0, errors: 0 };
  readonly #view: TableView;
  readonly #written = new Map<string, Row | undefined>();
  readonly #scope: Scope;
  readonly #returnsChanges: Wire | undefined;
  #uses: FieldUse[] = [];

  constructor(term: Term, views: Views) {
    const options = term[0] === T.insert.id ? optionsOf(term, "conflict", ...OPTIONS) : optionsOf(term, ...OPTIONS);
    this.#view = views(term);
    this.#scope = { facts: this.#view.facts, now: timeOf(Date.now() / 1000) };
    this.#returnsChanges = options["return_changes"];
    if (this.#returnsChanges) this.result.changes = [];

    try {
      this.#run(term, views, options["conflict"] ?? "error");
    } catch (error) {
      throw error === ABSENT || error === WRONG_TYPE ? failed((error as Error).message) : error;
    }
  }

  #run(term: Term, views: Views, conflict: Wire): void {
    const [id, [target, argument]] = term;
    const { facts } = this.#view;
    if (id === T.insert.id) {
      if (!isTable(target)) throw unsupported(term);
      for (const row of [compile(argument, this.#scope).of(null)].flat()) this.#insert(row, conflict);
      return;
    }

    const keys = isTerm(target, T.get.id) ? [keyOf(target, facts)] : new Selection(planOf(target, views)).rows().map((row) => row[facts.primary_key]!);
    const body = bodyOf(argument);
    this.#uses = usesOf(body);
    for (const key of keys) {
      this.#change(key, (old) => {
        const evaluate = (wire: Wire | undefined): Json => compile(wire, this.#scope).of(old);
        if (id !== T.replace.id) return id === T.delete.id || !old ? null : (updated(old, body, evaluate) ?? old);
        const row = evaluate(body);
        return !old && isPlain(row) ? withDefaults(row, facts.columns) : row;
      });
    }
  }

  #insert(given: Json, conflict: Wire): void {
    const { name, facts } = this.#view;
    const primaryKey = facts.primary_key;
    if (!isPlain(given)) throw failed("A row must be an object.");
    if (conflict !== "error" && conflict !== "replace" && conflict !== "update" && conflict !== "ignore") throw misuse("In a replica, `conflict` is `error`, `replace`, `update` or `ignore`.");

    // The other defaults have to wait until it is known whether the row is new.
    const keyColumns = facts.columns?.filter((column) => column.name === primaryKey || facts.key_columns?.includes(column.name));
    const keyed = validated(withDefaults(given, keyColumns), keyColumns);
    let key = Object.hasOwn(keyed, primaryKey) ? keyed[primaryKey] : compositeKeyOf(keyed, facts);
    if (key === undefined) {
      if (facts.needs_key) throw failed(`An insert into \`${name}\` needs the primary key \`${primaryKey}\`: a replica generates only UUIDs, which this key cannot hold.`);
      key = crypto.randomUUID();
      (this.result.generated_keys ??= []).push(key);
    }

    const row = { [primaryKey]: key, ...keyed };
    this.#change(key, (old) => {
      if (!old) return withDefaults(row, facts.columns);
      // For the server this is an update, to which it adds no defaults.
      if (conflict === "replace") return { ...estimatesFor(row, this.#scope), ...withDefaults(row, facts.columns) };
      if (conflict === "error") throw failed(`Duplicate primary key \`${primaryKey}\`: ${JSON.stringify(key)}.`);
      return conflict === "update" ? merged(old, row) : old;
    });
  }

  #stored(key: Json, old: Row | null, computed: Json): Row {
    const { facts } = this.#view;
    if (!isPlain(computed)) throw failed("A row must be an object.");

    const exact = { ...computed };
    for (const { name, type } of facts.columns ?? []) {
      if (type.startsWith("timestamp") && Object.hasOwn(exact, name)) exact[name] = keepMicroseconds(exact[name]!, fieldIn(old, name));

      const value = fieldIn(exact, name) ?? null;
      if (TEXT_SEARCH.test(type) && value !== null && order(value, fieldIn(old, name)) !== 0) throw misuse(`A replica cannot write the column \`${name}\` of the type ${type}.`);
    }

    const row = validated(exact, facts.columns);
    const keepsKey = order(fieldIn(row, facts.primary_key), key) === 0 && order(compositeKeyOf(row, facts) ?? key, key) === 0;
    if (!keepsKey) throw failed(`A row must keep its primary key \`${facts.primary_key}\`.`);
    return row;
  }

  #change(key: Json, compute: (old: Row | null) => Json): void {
    const { name } = this.#view;
    const text = keyText(key);
    const old = (this.#written.has(text) ? this.#written.get(text) : this.#view.get(text)) ?? null;
    const computed = compute(old);
    const row = computed === null ? null : this.#stored(key, old, computed);
    const estimates = row && !old ? estimatesFor(row, this.#scope) : {};
    const shown = row && { ...estimates, ...row };

    const isChanged = order(old, row) !== 0;
    this.result[!isChanged ? (old ? "unchanged" : "skipped") : !old ? "inserted" : row ? "replaced" : "deleted"]++;
    if (isChanged || this.#returnsChanges === "always") this.result.changes?.push({ old_val: decode(old), new_val: decode(shown) });
    if (!isChanged) return;
    const [db, table] = name.split(".") as [string, string];
    const write: RowWrite = { db, table, key, old, new: row };
    if (old && this.#uses.length > 0) write.uses = this.#uses;
    if (Object.keys(estimates).length > 0) write.estimates = estimates;
    this.writes.push(write);
    this.#written.set(text, shown ?? undefined);
  }
}

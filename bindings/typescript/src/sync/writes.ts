/** The writes that a replica evaluates. Each changes all of its rows, or none. */

import type { Json } from "../connection.js";
import { misuse, type PhotonError, unsent } from "../error.js";
import { TERMS as T } from "../terms.js";
import type { WriteResult } from "../types.js";
import { decode } from "../values.js";
import { FUNC, isTerm, type Term, VAR, type Wire } from "../wire.js";
import { type Field, fieldIn, isPlain, order, without } from "./merge.js";
import { isTable, keyOf, optionsOf, sorted, unsupported, valueOf } from "./reads.js";
import { keyText, type Row, type RowWrite } from "./records.js";
import type { TableView } from "./view.js";

export const WRITES = [T.insert.id, T.update.id, T.replace.id, T.delete.id];
const OPTIONS = ["durability", "return_changes", "non_atomic"];

const failed = (message: string): PhotonError => unsent("WriteFailed", message);

/** Evaluates the argument of a write for one row. */
class Evaluator {
  readonly #row: Json;
  readonly #now: Json;

  constructor(row: Json, now: Json) {
    this.#row = row;
    this.#now = now;
  }

  value(wire: Wire | undefined): Json {
    return valueOf(wire, (term) => {
      const value = this.#term(term);
      if (value === undefined) throw failed("A field that the write reads is missing. Give it a `default`.");
      return value;
    });
  }

  /** Merges as `update` does. */
  updated(current: Field, change: Wire | undefined): Field {
    if (Array.isArray(change) && change[0] === T.literal.id) return change[1].length === 0 ? undefined : this.value(change[1][0]);
    if (!isPlain(change)) return merged(current, this.value(change));
    const fields = Object.entries(change as Record<string, Wire>).map(([name, part]) => [name, this.updated(fieldIn(current, name), part)]);
    return Object.fromEntries(Object.entries({ ...(isPlain(current) ? current : {}), ...Object.fromEntries(fields) }).filter(([, value]) => value !== undefined)) as Row;
  }

  #term(term: Term): Field {
    const [id, [input, ...args]] = term;
    const optional = (): Field => (isTerm(input, T.bracket.id, T.getField.id) ? this.#term(input) : this.value(input));
    if (id === VAR) return this.#row;
    if (id === T.now.id) return this.#now;
    if (id === T.uuid.id && input === undefined) return crypto.randomUUID();
    if ((id === T.bracket.id || id === T.getField.id) && typeof args[0] === "string") return fieldIn(optional(), args[0]);
    if (id === T.default.id) return optional() ?? this.value(args[0]);
    if (!isTerm(term, T.add.id, T.sub.id, T.setInsert.id, T.setDifference.id)) throw unsupported(term);
    return args.reduce<Json>((left, right) => operate(id, left, this.value(right)), this.value(input));
  }
}

function operate(id: number, left: Json, right: Json): Json {
  if (typeof left === "number" && typeof right === "number" && (id === T.add.id || id === T.sub.id)) {
    const result = id === T.add.id ? left + right : left - right;
    if (Number.isFinite(result)) return result;
  }
  if (id === T.add.id && typeof left === "string" && typeof right === "string") return left + right;
  if (id === T.setInsert.id && Array.isArray(left)) return without([...left, right], []);
  if (id === T.setDifference.id && Array.isArray(left) && Array.isArray(right)) return without(left, right);
  throw failed("In a replica, `add` and `sub` need finite numbers, and `setInsert` and `setDifference` need arrays.");
}

function merged(current: Field, change: Json): Json {
  if (!isPlain(current) || !isPlain(change)) return change;
  return { ...current, ...Object.fromEntries(Object.entries(change).map(([name, part]) => [name, merged(fieldIn(current, name), part)])) };
}

/** The changes of one query. */
export class Write {
  readonly writes: RowWrite[] = [];
  readonly result: WriteResult<unknown> = { inserted: 0, replaced: 0, unchanged: 0, deleted: 0, skipped: 0, errors: 0 };
  readonly #view: TableView;
  readonly #written = new Map<string, Row | undefined>();
  readonly #now = { $reql_type$: "TIME", epoch_time: Date.now() / 1000, timezone: "+00:00" };
  readonly #returnsChanges: Wire | undefined;

  constructor(term: Term, view: TableView) {
    const [id, [target, argument]] = term;
    const options = id === T.insert.id ? optionsOf(term, "conflict", ...OPTIONS) : optionsOf(term, ...OPTIONS);
    this.#view = view;
    this.#returnsChanges = options["return_changes"];
    if (this.#returnsChanges) this.result.changes = [];
    if (id === T.insert.id) {
      if (!isTable(target)) throw unsupported(term);
      for (const row of [new Evaluator(null, this.#now).value(argument)].flat()) this.#insert(row, options["conflict"] ?? "error");
      return;
    }
    const keys = isTerm(target, T.get.id) ? [keyOf(target)] : sorted(target, view).map((row) => row[view.primaryKey]!);
    const body = isTerm(argument, FUNC) ? argument[1][1] : argument;
    for (const key of keys) {
      this.#change(key, (old) => {
        const evaluator = new Evaluator(old, this.#now);
        return id === T.replace.id ? evaluator.value(body) : id === T.delete.id || !old ? null : (evaluator.updated(old, body) ?? old);
      });
    }
  }

  #insert(given: Json, conflict: Wire): void {
    const { name, primaryKey, needsKey } = this.#view;
    if (!isPlain(given)) throw failed("A row must be an object.");
    if (conflict !== "error" && conflict !== "replace" && conflict !== "update" && conflict !== "ignore") throw misuse("In a replica, `conflict` is `error`, `replace`, `update` or `ignore`.");
    const row = { [primaryKey]: crypto.randomUUID(), ...given };
    if (!Object.hasOwn(given, primaryKey)) {
      if (needsKey) throw failed(`An insert into \`${name}\` needs the primary key \`${primaryKey}\`: a replica generates only UUIDs, which this key cannot hold.`);
      (this.result.generated_keys ??= []).push(row[primaryKey] as string);
    }
    this.#change(row[primaryKey]!, (old) => {
      if (old && conflict === "error") throw failed(`Duplicate primary key \`${primaryKey}\`: ${JSON.stringify(row[primaryKey])}.`);
      if (old && conflict === "ignore") return old;
      return conflict === "update" ? merged(old, row) : row;
    });
  }

  #change(key: Json, compute: (old: Row | null) => Json): void {
    const { name, primaryKey } = this.#view;
    const text = keyText(key);
    const old = (this.#written.has(text) ? this.#written.get(text) : this.#view.get(text)) ?? null;
    const row = compute(old);
    if (row !== null && (!isPlain(row) || order(fieldIn(row, primaryKey), key) !== 0)) throw failed(`A row must be an object, and keep its primary key \`${primaryKey}\`.`);
    const isChanged = order(old, row) !== 0;
    this.result[!isChanged ? (old ? "unchanged" : "skipped") : !old ? "inserted" : row ? "replaced" : "deleted"]++;
    if (isChanged || this.#returnsChanges === "always") this.result.changes?.push({ old_val: decode(old), new_val: decode(row) });
    if (!isChanged) return;
    const [db, table] = name.split(".") as [string, string];
    this.writes.push({ db, table, key, old, new: row });
    this.#written.set(text, row ?? undefined);
  }
}

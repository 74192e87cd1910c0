/** What the server has told a client about its tables. */

import type { Connection, Json } from "./connection.js";
import { misuse } from "./error.js";
import { decode, type Document, mapValues } from "./values.js";
import type { Wire } from "./wire.js";

const DAY_MS = 86_400_000;

interface Description {
  primary_key: string;
  columns: { name: string; default?: Json }[];
  estimates?: Record<string, "now" | "today" | { uid: string }>;
  /** Each function is a term as JSON. */
  indexes: { name: string; multi: boolean; function: string }[];
}

/** What the order of an index depends on. */
export interface IndexOrder {
  primaryKey: string;
  /** The function of the index, or undefined for the primary key. */
  keyOf: Wire | undefined;
}

/** Splits `db.table`. */
export function placeOf(name: string): { db: string; table: string } {
  const [db, table] = name.split(".") as [string, string];
  return { db, table };
}

export class Descriptions {
  readonly #connection: Connection;
  readonly #known = new Map<string, Description>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Asks the server each time, because a deploy may have changed the table. */
  async load(table: string): Promise<Description> {
    for await (const { rows } of this.#connection.messages({ type: "describe", ...placeOf(table) })) this.#known.set(table, rows[0] as unknown as Description);
    return this.#known.get(table)!;
  }

  async orderOf(table: string, index: string): Promise<IndexOrder> {
    const { primary_key: primaryKey, indexes } = await this.load(table);
    const found = indexes.find(({ name, multi }) => name === index && !multi);
    if (!found && index !== primaryKey) throw misuse(`Table \`${table}\` has no index \`${index}\` that has one key for each row, and whose function you may know.`);
    return { primaryKey, keyOf: found && (JSON.parse(found.function) as Wire) };
  }

  /** The fields that a new row will probably get, as far as they are known. Those of a new table are loaded for the next time. */
  defaultsOf(table: string): Document {
    const known = this.#known.get(table);
    if (!known) this.load(table).catch(() => {});
    const now = Date.now();
    const constants = known?.columns.flatMap((column) => (column.default === undefined ? [] : [[column.name, decode(column.default)]]));
    const estimates = mapValues(known?.estimates ?? {}, (estimate) => (typeof estimate === "object" ? estimate.uid : new Date(estimate === "now" ? now : now - (now % DAY_MS))));
    return { ...(Object.fromEntries(constants ?? []) as Document), ...estimates };
  }

  /** Forgets what was told to another user. */
  clear(): void {
    this.#known.clear();
  }
}

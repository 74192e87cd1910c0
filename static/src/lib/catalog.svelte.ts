import { isDenied, messageOf, run } from "../api/client";
import { AUTH_DATABASE, FILES_DATABASE, Query, reql, SYSTEM_DATABASE, systemTable, tableQuery } from "../api/reql";
import type { Document } from "../api/types";
import { isPlaceholder, isPlainView, type Declarations } from "../table/declarations";
import type { ViewRule } from "../views/views";
import { session } from "./session.svelte";
import { columnsOf } from "./values";

export interface TableInfo extends Declarations {
  id: string;
  db: string;
  name: string;
  /** Present if primary keys may be longer than in RethinkDB. */
  long_keys?: true;
  durability: "hard" | "soft";
  write_acks: "single" | "majority";
  indexes: string[];
  write_hook: { query: string } | null;
  ttl?: { field: string; seconds?: number };
  /** Present if documents are flushed to a storage. */
  cold?: { storage: string; rows?: number; seconds?: number };
  /** Present if changes are logged. */
  change_log?: { keep_seconds: number; keep_bytes: number };
  /** Present if GraphQL serves the table. */
  graphql?: { name?: string };
  /** The views whose queries begin with this table. */
  views?: ViewRule[];
  /** Present if this table is a view. The query is only known to users who may read the configuration of the source. */
  view?: { source: string; query?: string };
}

type TableName = Pick<TableInfo, "db" | "name">;

/** The database of new tables, and the one in which the server keeps saved queries. */
const DEFAULT_DATABASE = "test";
const OWN_DATABASE = "photondb";

/** Returns the database that a user most likely means. */
export function likelyDatabase(databases: readonly string[]): string | undefined {
  const ordinary = databases.filter((name) => ![OWN_DATABASE, AUTH_DATABASE, FILES_DATABASE].includes(name));
  return ordinary.find((name) => name === DEFAULT_DATABASE) ?? ordinary[0] ?? databases.find((name) => name !== FILES_DATABASE);
}

/** Number of documents that are read to find the fields of a table. */
const SAMPLE_ROWS = 40;
/** Maximum number of tables in one query. */
const DESCRIBED_MAX = 500;

/** The databases and tables that the user may use, for pages and for completion. */
class CatalogStore {
  databases = $state.raw<string[]>([]);
  tables = $state.raw<TableInfo[]>([]);
  systemTables = $state.raw<string[]>([]);
  /** Whether the lists have been loaded. Until then, they are empty. */
  loaded = $state(false);
  failure = $state<string | null>(null);
  /** Whether the user cannot read the configuration of tables, so that only tables with a permission are shown. */
  restricted = $state(false);
  #fields = new Map<string, string[]>();
  #samples = new Map<string, Promise<void>>();

  async load(): Promise<void> {
    try {
      // Permissions may have changed since the page was opened.
      if (!session.isAdmin) await session.load();
      this.restricted = !session.sees("table_config");
      await (this.restricted ? this.#loadOwn() : this.#loadAll());
      this.loaded = true;
      this.failure = null;
    } catch (error) {
      this.failure = messageOf(error);
    }
  }

  find(database: string, table: string): TableInfo | undefined {
    return this.tables.find(({ db, name }) => db === database && name === table);
  }

  /** The declarations of a table, or those of a plain one if it is unknown. */
  declarations({ database, table }: { database: string; table: string }): Declarations {
    return this.find(database, table) ?? USUAL;
  }

  /** The names of the tables whose foreign keys act on deletions in a table. */
  dependents(database: string, table: string): string[] {
    const depends = ({ db, foreign_keys = [] }: TableInfo): boolean => foreign_keys.some((key) => (key.db ?? db) === database && key.table === table && ["cascade", "set_null"].includes(key.on_delete));
    return this.tables.filter(depends).map(({ db, name }) => (db === database ? name : `${db}.${name}`));
  }

  tableNames(database: string): string[] {
    if (database === SYSTEM_DATABASE) return this.systemTables;
    return this.tables.filter(({ db }) => db === database).map(({ name }) => name);
  }

  /** Returns the known fields of a table. */
  fields(database: string, table: string): string[] {
    return this.#fields.get(`${database}.${table}`) ?? [];
  }

  /** Reads some documents of a table to find its fields, once. */
  sample(database: string, table: string): Promise<void> {
    const name = `${database}.${table}`;
    if (this.#fields.has(name) || !this.tableNames(database).includes(table)) return Promise.resolve();
    const known = this.#samples.get(name) ?? this.#look(name, database, table);
    this.#samples.set(name, known);
    return known;
  }

  /** Adds fields that a page has loaded. */
  learnFields(database: string, table: string, fields: string[]): void {
    this.#fields.set(`${database}.${table}`, fields);
  }

  async #look(name: string, database: string, table: string): Promise<void> {
    try {
      const rows = await run<Document[]>(reql`${tableQuery(database, table)}.limit(${SAMPLE_ROWS})`);
      this.#fields.set(name, columnsOf(rows));
    } catch {
      // Without a permission to read there is nothing to propose.
    }
  }

  /** An equal list is not replaced, so that what depends on it stays as it is. */
  #setTables(found: TableInfo[]): void {
    const tables = markViews(found).sort(byName);
    if (JSON.stringify(tables) !== JSON.stringify(this.tables)) this.tables = tables;
  }

  async #loadAll(): Promise<void> {
    const query = reql`r.expr({
      databases: r.dbList().filter(db => db.ne(${SYSTEM_DATABASE})),
      tables: ${systemTable("table_config")}.coerceTo("array"),
      system: r.db(${SYSTEM_DATABASE}).tableList()
    })`;
    const answer = await run<{ databases: string[]; tables: TableInfo[]; system: string[] }>(query);
    this.databases = answer.databases.sort();
    this.#setTables(answer.tables.filter(({ table_type }) => table_type?.kind !== "deleted_rows"));
    this.systemTables = answer.system;
  }

  /** Every user may list names. Returns the tables for which the user has a permission. */
  async #loadOwn(): Promise<void> {
    const named = await run<{ db: string; tables: string[] }[]>(
      reql`r.dbList().map(db => ({db: db, tables: r.db(db).tableList()}))`,
    );
    const system = named.find(({ db }) => db === SYSTEM_DATABASE)?.tables ?? [];
    const own = named
      .filter(({ db }) => db !== SYSTEM_DATABASE)
      .flatMap(({ db, tables }) => tables.map((name) => ({ db, name })))
      .filter(({ db, name }) => mayUse(db, name));
    this.#setTables(await describe(own));
    const usable = named.filter(({ db }) => db !== SYSTEM_DATABASE && (mayUse(db) || own.some((table) => table.db === db)));
    this.databases = usable.map(({ db }) => db).sort();
    this.systemTables = system.filter((name) => session.sees(name));
  }
}

const byName = (left: TableInfo, right: TableInfo): number => (left.name < right.name ? -1 : 1);

/** Adds the source and the query to the tables that are views. */
function markViews(tables: TableInfo[]): TableInfo[] {
  const known = new Map(tables.flatMap(({ db, name, views = [] }) => views.map(({ into, query }) => [`${db}.${into}`, { source: name, query }] as const)));
  return tables.map((table) => ({ ...table, view: known.get(`${table.db}.${table.name}`) ?? table.view }));
}

/** Whether the user may change the documents of a table. */
export function isWritable(table: TableInfo): boolean {
  return !table.view && !isPlainView(table) && session.may("write", { database: table.db, table: table.name });
}

/** Whether a table has columns and keys of its own, unlike a view or what stands for a type or a sequence of SQL. */
export function isDesignable(table: TableInfo): boolean {
  return !table.view && !table.sql?.view && !isPlaceholder(table);
}

function mayUse(database: string, table?: string): boolean {
  const scope = table === undefined ? { database } : { database, table };
  return (["read", "write", "config"] as const).some((right) => session.may(right, scope));
}

/** Reads the configuration of tables if the user may do so, otherwise the primary key and indexes. */
async function describe(tables: TableName[]): Promise<TableInfo[]> {
  const found: TableInfo[] = [];
  for (let at = 0; at < tables.length; at += DESCRIBED_MAX) {
    const part = tables.slice(at, at + DESCRIBED_MAX);
    const described = await run<Partial<TableInfo>[]>(new Query(`[${part.map(description).join(", ")}]`))
      // One of the tables may have been dropped in the meantime, so read them one by one.
      .catch(() => Promise.all(part.map((table) => run<Partial<TableInfo>>(description(table)).catch(unlessGone))));
    part.forEach((names, index) => {
      const info = described[index];
      if (info) found.push({ ...USUAL, indexes: [], id: `${names.db}.${names.name}`, ...info, ...names });
    });
  }
  return found;
}

/** Returns null for the error of a table that was dropped or is no longer permitted, and throws other errors. */
function unlessGone(error: unknown): null {
  if (isDenied(error) || messageOf(error).includes("does not exist")) return null;
  throw error;
}

function description({ db, name }: TableName): Query {
  const table = tableQuery(db, name);
  const settings = session.may("config", { database: db, table: name }) ? reql`${table}.config()` : reql`${table}.info()`;
  return reql`${settings}.merge(${table}.status().pluck("view"))`;
}

/** Settings that `info` does not return. */
const USUAL = { primary_key: "id", durability: "hard", write_acks: "majority", write_hook: null } as const;

export const catalog = new CatalogStore();

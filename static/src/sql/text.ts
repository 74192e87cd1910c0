import type { SqlError } from "../api/sql";
import type { ErrorBody } from "../api/types";

export type Language = "ReQL" | "SQL" | "GraphQL";

const VERBS =
  "alter|call|close|comment|copy|create|deallocate|declare|delete|discard|do|drop|execute|explain|fetch|grant|insert|listen|lock|" +
  "merge|move|notify|prepare|refresh|reindex|release|reset|revoke|savepoint|select|set|show|start|table|truncate|update|values|with|" +
  "backup|desc|describe|export|flush|kill|restore|storage|subscribe|use|abort|analyze|begin|commit|end|rollback|vacuum";
const LEADING = /^(?:[\s(]|\/\*[^]*?\*\/)*/;
const SQL_START = new RegExp(`^(?:--|(?:${VERBS})\\b)`, "i");
const REQL_START = /^(?:\/\/|r\s*[.(]|(?:const|let|var)\s)/;
const GRAPHQL_START = /^(?:#|(?:query|mutation|subscription|fragment)(?:\s*[({]|\s+\w)|\{\s*\w+(?:\s*[({]|\s+[\w}]))/;
const NAME = String.raw`(?:"[^"]+"|[\p{L}\d_$]+)`;
const TABLE = new RegExp(String.raw`\b(?:from|join|into|update|table)\s+((?:${NAME}\.)?(${NAME}))(?=(?:\s+(?:as\s+)?(${NAME}))?)`, "giu");
const LAST_NAME = new RegExp(String.raw`(\b(?:from|join|into|update|table|truncate|references|view)\s+)?(?:(${NAME})\.)?([\p{L}\d_$]*)$`, "iu");
/** How many characters before the cursor decide what is completed. */
const CONTEXT_LENGTH = 400;

/** The language of a query, if its first word shows it. */
export function languageOf(text: string): Language | null {
  const code = text.replace(LEADING, "");
  if (GRAPHQL_START.test(code)) return "GraphQL";
  return SQL_START.test(code) ? "SQL" : REQL_START.test(code) ? "ReQL" : null;
}

/** The statement that reads a whole table or view. Their names contain no quotes. */
export const selectAll = (database: string, table: string): string => `SELECT * FROM "${database}"."${table}"`;

/** The word before the cursor. */
export interface Slot {
  begun: string;
  /** The name before its dot. */
  qualifier: string | undefined;
  /** The tables whose columns fit, as the text names them; null if a table is expected. */
  tables: string[] | null;
}

export function slotAt(text: string, cursor: number): Slot {
  const [, keyword, qualifier, begun = ""] = LAST_NAME.exec(text.slice(Math.max(cursor - CONTEXT_LENGTH, 0), cursor)) ?? [];
  if (keyword) return { begun, qualifier, tables: null };
  const statement = text.slice(text.lastIndexOf(";", cursor - 1) + 1).split(";", 1)[0] ?? "";
  const isMeant = (name: string | undefined): boolean => !qualifier || name?.toLowerCase() === qualifier.toLowerCase();
  const tables = [...statement.matchAll(TABLE)].filter(([, , name, alias]) => isMeant(name) || isMeant(alias));
  return { begun, qualifier, tables: tables.map(([, table = ""]) => table) };
}

/** Converts an error to the form of ReQL's, whose positions count bytes. */
export function errorBodyOf({ sqlstate, message, detail, hint, position }: SqlError, text: string): ErrorBody {
  const body = { kind: `SQL error ${sqlstate}`, message: [message, detail, hint].filter(Boolean).join("\n") };
  if (position === undefined) return body;
  const before = [...text].slice(0, position - 1).join("");
  const lines = before.split("\n");
  return { ...body, position: { offset: new TextEncoder().encode(before).length, line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1 } };
}

import { autocompletion, ifNotIn, type CompletionContext, type CompletionResult } from "@codemirror/autocomplete";
import { SQLDialect } from "@codemirror/lang-sql";
import { Prec, type Extension } from "@codemirror/state";
import { EditorView } from "@codemirror/view";
import { runSql, type SqlRow } from "../api/sql";
import { slotAt } from "../sql/text";

/** The common keywords. PostgreSQL's full list would colour columns such as `name`, and crowd them out of the proposals. */
const KEYWORDS =
  "add all alter analyze and any array as asc begin between by cascade case cast check column comment commit conflict constraint " +
  "create cross default delete desc distinct do drop else end except exists explain filter foreign from full group having if ilike " +
  "in index inner insert intersect into is join key lateral left like limit materialized not nothing nulls offset on or order over " +
  "partition primary recursive references rename returning right rollback savepoint schema select set show table then to truncate " +
  "union unique update using values view when where with";
const TYPES = "bigint bigserial boolean bytea date file integer interval jsonb numeric real serial smallint text timestamp timestamptz uuid varchar vector";
const DIALECT = SQLDialect.define({ keywords: KEYWORDS, types: TYPES, doubleDollarQuotedStrings: true, operatorChars: "+-*/<>=~!@#%^&|?", specialVar: "" });
const WORDS = `${KEYWORDS} ${TYPES} null true false`.split(" ");

const TABLES = "SELECT quote_ident(relname), 'table' FROM pg_class WHERE relkind IN ('r', 'v', 'm') AND relnamespace = to_regnamespace($1)";
const TABLES_AND_SCHEMAS = `${TABLES} UNION ALL SELECT quote_ident(nspname), 'schema' FROM pg_namespace WHERE oid >= 16384`;
const COLUMNS = "SELECT quote_ident(attname), format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = to_regclass($1)";
/** Time for which names are cached. */
const AGE_MAX_MS = 5_000;

const cache = new Map<string, Promise<SqlRow[]>>();

/** Turns an editor of another language into one for SQL, which completes keywords, tables and columns. */
export function sqlSupport(database: () => string): Extension {
  const source = ifNotIn(["String", "QuotedIdentifier", "LineComment", "BlockComment"], (context) => propose(context, database()));
  return [
    Prec.high([DIALECT.language, EditorView.contentAttributes.of({ "aria-label": "SQL query" })]),
    autocompletion({ override: [source], icons: false, activateOnTypingDelay: 60 }),
  ];
}

async function propose(context: CompletionContext, database: string): Promise<CompletionResult | null> {
  const { begun, qualifier, tables } = slotAt(context.state.doc.toString(), context.pos);
  if (/^\d/.test(qualifier ?? begun) || !(begun || qualifier || !tables || context.explicit)) return null;
  const lookups = tables?.map((table) => lookUp(COLUMNS, database, table)) ?? [lookUp(qualifier ? TABLES : TABLES_AND_SCHEMAS, database, qualifier ?? "public")];
  const names = (await Promise.all(lookups)).flat().map(([label, detail]) => ({ label: label ?? "", detail: detail ?? "", boost: 1 }));
  const keywords = tables && !qualifier && (begun.length > 1 || context.explicit) ? WORDS.map((word) => ({ label: /^[a-z]/.test(begun) ? word : word.toUpperCase() })) : [];
  const options = [...names, ...keywords].filter(({ label }) => label.replace(/^"/, "").toLowerCase().startsWith(begun.toLowerCase()));
  // After a whole word, Enter should begin a line.
  if (!context.explicit && options.some(({ label }) => label === begun)) return null;
  return { from: context.pos - begun.length, options };
}

/** The rows of a query, or none after an error, which completion cannot report. */
function lookUp(query: string, database: string, name: string): Promise<SqlRow[]> {
  const key = JSON.stringify([query, database, name]);
  const known = cache.get(key);
  if (known) return known;
  const rows = runSql(query, database, [name]).then(({ results }) => results[0]?.rows ?? [], () => []);
  cache.set(key, rows);
  setTimeout(() => cache.delete(key), AGE_MAX_MS);
  return rows;
}

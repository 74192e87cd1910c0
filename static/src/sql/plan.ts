import { sqlStatementsOf } from "./statements";

/** Any other first word could be an option of `EXPLAIN`, such as `ANALYZE`, which runs the statement. */
const PLANNED = new Set(["select", "with", "table", "values", "insert", "update", "delete", "merge"]);

/** Returns the SQL that shows the plan of a statement without running it, or the reason why there is none. */
export function explanationOf(statement: string): { sql: string } | { obstacle: string } {
  const [words = [], ...others] = sqlStatementsOf(statement);
  const verb = words.find(({ text }) => text !== "(")?.text ?? "";
  if (others.length > 0 || !PLANNED.has(verb)) return { obstacle: "This kind of statement has no plan." };
  if (words.some(({ text }) => /^\$\d*$/.test(text))) return { obstacle: "The values of its parameters are not recorded. To see the plan, put values in their place, and EXPLAIN before it." };
  return { sql: `EXPLAIN ${statement}` };
}

/** Returns the tables that a plan reads completely in order to filter their rows. */
export function scannedTables(lines: readonly string[]): string[] {
  const filtered = lines.filter((_, at) => /\bFilter\b/.test(lines[at - 1] ?? ""));
  return [...new Set(filtered.flatMap((line) => /Seq Scan on "?([^\s"]+)/.exec(line)?.[1] ?? []))];
}

import { DIALECTS, type DriverLanguage } from "./dialects";
import { loginOptions, type Target } from "./program";

export const SQL_INSTALLING: Record<DriverLanguage, string> = { Python: 'pip install "psycopg[binary]"', JavaScript: "npm install pg" };
export const POSTGRES_PORT = 5432;

/** Returns a program for PostgreSQL's driver. It sends all statements together, so they are one transaction, as in the explorer. */
export function sqlProgramOf(language: DriverLanguage, target: Target, sql: string): string {
  const { port = POSTGRES_PORT, tls = false } = target.ports["postgres"] ?? {};
  const options = loginOptions(language, target, port, language === "Python" ? "dbname" : "database");
  if (language === "Python") {
    if (tls) options.push(["sslmode", '"verify-full"'], ["sslrootcert", '"ca.pem"']);
    return `${target.needsPassword ? "import os\n" : ""}import psycopg

SQL = """
${sql.replaceAll(/\\|"(?="")/g, "\\$&")}
"""

with psycopg.connect(${DIALECTS.Python.options(options)}, autocommit=True) as connection:
    cursor = connection.execute(SQL)
    while True:
        for row in cursor if cursor.description else [cursor.statusmessage]:
            print(row)
        if not cursor.nextset():
            break
`;
  }
  if (tls) options.push(["ssl", '{ca: require("fs").readFileSync("ca.pem")}']);
  return `const { Client } = require("pg");

const SQL = \`
${sql.replaceAll(/[\\`]|\$\{/g, "\\$&")}
\`;

async function main() {
  const client = new Client(${DIALECTS.JavaScript.options(options)});
  await client.connect();
  for (const result of [await client.query({text: SQL, rowMode: "array"})].flat()) {
    if (result.fields.length === 0) console.log(result.command, result.rowCount ?? "");
    for (const row of result.rows) console.log(JSON.stringify(row));
  }
  await client.end();
}

main();
`;
}

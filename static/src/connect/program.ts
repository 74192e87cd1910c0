import type { Json, OpenPort, Term } from "../api/types";
import { DIALECTS, type DriverLanguage } from "./dialects";
import { Printer } from "./printer";

/** The server and the user for which code is written. */
export interface Target {
  /** The address of the HTTP port, as the browser reaches it. */
  address: URL;
  ports: Partial<Record<string, OpenPort>>;
  user: string;
  /** Whether code must send the password in `PHOTONDB_PASSWORD`. */
  needsPassword: boolean;
  database: string;
}

export const INSTALLING: Record<DriverLanguage, string> = { Python: "pip install rethinkdb", JavaScript: "npm install rethinkdb" };
const DRIVER_PORT = 28015;

/** Returns the host without the brackets that URLs put around addresses of IPv6. */
export const hostOf = ({ address }: Target): string => address.hostname.replace(/^\[(.*)\]$/, "$1");

/** The options with which a driver logs in, as code. Drivers differ in the name of the one for the database. */
export function loginOptions(language: DriverLanguage, target: Target, port: number, databaseOption: string): [string, string][] {
  const values = Object.entries({ host: hostOf(target), port, [databaseOption]: target.database, user: target.user });
  const options = values.map(([name, value]): [string, string] => [name, JSON.stringify(value)]);
  if (target.needsPassword) options.push(["password", language === "Python" ? 'os.environ["PHOTONDB_PASSWORD"]' : "process.env.PHOTONDB_PASSWORD"]);
  return options;
}

function connection(language: DriverLanguage, target: Target): string {
  const { port = DRIVER_PORT, tls = false } = target.ports["driver"] ?? {};
  const options = loginOptions(language, target, port, "db");
  if (tls) options.push(["ssl", language === "Python" ? '{"ca_certs": "ca.pem"}' : '{ca: require("fs").readFileSync("ca.pem")}']);
  return `r.connect(${DIALECTS[language].options(options)})`;
}

/** Returns a program that connects, runs the code of some queries, and prints their results. */
export function programOf(language: DriverLanguage, target: Target, queries: string[], helper = ""): string {
  if (language === "Python") {
    return `${target.needsPassword ? "import os\n" : ""}from rethinkdb import r

${helper && `${helper}\n\n`}def show(result):
    for row in result if isinstance(result, r.Cursor) else [result]:
        print(row, flush=True)

with ${connection(language, target)} as connection:
${queries.map((query) => `    show(${query}.run(connection))\n`).join("")}`;
  }
  return `const r = require("rethinkdb");

${helper && `${helper}\n\n`}const print = (row) => console.log(JSON.stringify(row));
const show = (result) => (result?.eachAsync && !Array.isArray(result) ? result.eachAsync(print) : print(result));

async function main() {
  const connection = await ${connection(language, target)};
${queries.map((query) => `  await show(await ${query}.run(connection));\n`).join("")}  await connection.close();
}

main();
`;
}

/** Returns a program for queries in the form that drivers send. */
export function translate(language: DriverLanguage, target: Target, queries: readonly Json[], terms: readonly Term[]): string {
  const printer = new Printer(language, terms);
  const code = queries.map((query) => printer.query(query));
  return programOf(language, target, code, printer.usesHelper ? DIALECTS[language].termHelper : "");
}

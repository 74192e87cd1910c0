/** Programs that read and write one table, in each client. */
import type { Json } from "../api/types";
import { isDocument } from "../lib/values";
import { quoted } from "./clients";
import type { DriverLanguage } from "./dialects";
import { programOf, type Target } from "./program";
import type { ExampleField, ExampleTable } from "./sample";

export const OPERATIONS = ["List", "Get", "Insert", "Update", "Delete", "Follow"] as const;
export type Operation = (typeof OPERATIONS)[number];
export const WRITES: readonly Operation[] = ["Insert", "Update", "Delete"];

export const EXAMPLE_CLIENTS = ["HTTP", "TypeScript", "Python", "JavaScript", "SQL", "GraphQL"] as const;
export type ExampleClient = (typeof EXAMPLE_CLIENTS)[number];

const LISTED = 20;

/** Returns null if the client cannot do this. */
export function exampleOf(client: ExampleClient, operation: Operation, table: ExampleTable, target: Target): string | null {
  switch (client) {
    case "HTTP":
      return httpExample(operation, table, target);
    case "TypeScript":
      return sdkExample(operation, table, target);
    case "SQL":
      return sqlExample(operation, table);
    case "GraphQL":
      return graphqlExample(operation, table);
    default:
      return programOf(client, target, [reqlExample(client, operation, table)]);
  }
}

const objectOf = (fields: readonly ExampleField[]): Json => Object.fromEntries(fields.map(({ name, value }) => [name, value]));

/** Writes a value as code. In JavaScript, only a computed key makes `__proto__` a field. */
function literal(language: DriverLanguage, value: Json): string {
  const print = (part: Json): string => literal(language, part);
  const printName = (name: string): string => (name === "__proto__" && language === "JavaScript" ? '["__proto__"]' : JSON.stringify(name));
  if (Array.isArray(value)) return `[${value.map(print).join(", ")}]`;
  if (isDocument(value)) return `{${Object.entries(value).map(([name, part]) => `${printName(name)}: ${print(part)}`).join(", ")}}`;

  const isPythonWord = language === "Python" && (value === null || typeof value === "boolean");
  return isPythonWord ? (value === null ? "None" : value ? "True" : "False") : JSON.stringify(value);
}

function reqlExample(language: DriverLanguage, operation: Operation, { database, name, key, row, change }: ExampleTable): string {
  const table = `r.db(${JSON.stringify(database)}).table(${JSON.stringify(name)})`;
  const one = `${table}.get(${literal(language, key)})`;
  return {
    List: `${table}.limit(${LISTED})`,
    Get: one,
    Insert: `${table}.insert(${literal(language, objectOf(row))})`,
    Update: `${one}.update(${literal(language, objectOf(change))})`,
    Delete: `${one}.delete()`,
    Follow: `${table}.changes()`,
  }[operation];
}

function sdkExample(operation: Operation, table: ExampleTable, { address, user, needsPassword }: Target): string {
  const query = reqlExample("JavaScript", operation, table);
  const login = needsPassword ? `await r.auth.logInAsUser(${JSON.stringify(user)}, process.env.PHOTONDB_PASSWORD);\n` : "";
  return `import { createClient } from "@photondb/sdk";

const r = createClient({ urls: ${JSON.stringify(address.href.replace(/\/$/, ""))} });
${login}
${operation === "Follow" ? `for await (const change of ${query}.rows()) console.log(change);` : `console.log(await ${query}.run());`}
`;
}

function httpExample(operation: Operation, table: ExampleTable, { address, user, needsPassword }: Target): string {
  const { database, name, key, row, change } = table;
  const curl = (options: string, path: string, body?: Json): string => {
    const lines = [`curl ${options} ${quoted(new URL(path, address).href)}`];
    if (needsPassword) lines.push(`-u ${quoted(user)}:"$PHOTONDB_PASSWORD"`);
    if (body !== undefined) lines.push("-H 'Content-Type: application/json'", `-d ${quoted(JSON.stringify(body))}`);
    return lines.join(" \\\n  ");
  };

  const documents = `api/databases/${encodeURIComponent(database)}/tables/${encodeURIComponent(name)}/documents`;
  const one = typeof key === "string" ? `${documents}/${encodeURIComponent(key)}` : `${documents}/${encodeURIComponent(JSON.stringify(key))}?json_key=true`;
  return {
    List: curl("-sS", `${documents}?limit=${LISTED}`),
    Get: curl("-sS", one),
    Insert: curl("-sS", documents, objectOf(row)),
    Update: curl("-sS -X PATCH", one, objectOf(change)),
    Delete: curl("-sS -X DELETE", one),
    Follow: `${curl("-sSNG", "api/changes")} \\\n  --data-urlencode ${quoted(`query=${reqlExample("JavaScript", operation, table)}`)}`,
  }[operation];
}

function sqlExample(operation: Operation, { database, name, identity, row, change }: ExampleTable): string | null {
  const quoteName = (text: string): string => `"${text.replaceAll('"', '""')}"`;
  const equation = (field: ExampleField): string => `${quoteName(field.name)} = ${field.sql}`;
  const table = `${quoteName(database)}.${quoteName(name)}`;
  const where = `WHERE ${identity.map(equation).join(" AND ")}`;
  const values = row.length > 0 ? `(${row.map((field) => quoteName(field.name)).join(", ")})\nVALUES (${row.map((field) => field.sql).join(", ")})` : "DEFAULT VALUES";

  return {
    List: `SELECT * FROM ${table} LIMIT ${LISTED};`,
    Get: `SELECT * FROM ${table} ${where};`,
    Insert: `INSERT INTO ${table} ${values}\nRETURNING *;`,
    Update: change.length > 0 ? `UPDATE ${table} SET ${change.map(equation).join(", ")}\n${where};` : null,
    Delete: `DELETE FROM ${table} ${where};`,
    Follow: null,
  }[operation];
}

/** The nearest name that GraphQL allows, as the server forms it. */
function legalName(text: string): string {
  const ascii = text.replaceAll(/[^\p{ASCII}]/gu, (character) => `u${(character.codePointAt(0) ?? 0).toString(16).padStart(4, "0")}`);
  return ascii.replaceAll(/\W/g, "_").replace(/^_+|^(?=\d|$)/, "_");
}

function graphqlExample(operation: Operation, { servedAs, identity, key, row, change }: ExampleTable): string | null {
  if (servedAs === null) return null;
  const field = legalName(servedAs);
  const graphqlType = legalName(field.split("_").map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join(""));

  const input = (fields: readonly ExampleField[]): string => `{${fields.map(({ name, graphql }) => `${legalName(name)}: ${graphql}`).join(", ")}}`;
  const where = input(identity.map((part) => ({ ...part, graphql: `{eq: ${part.graphql}}` })));
  const rows = input(row);
  const set = change.length > 0 ? input(change) : null;

  return {
    List: `{\n  ${field}(first: ${LISTED}) {\n    nodes { _doc }\n    pageInfo { endCursor hasNextPage }\n  }\n}`,
    Get: `{\n  ${field}ByKey(key: ${Array.isArray(key) ? `[${identity.map((part) => part.graphql).join(", ")}]` : identity[0]?.graphql}) { _doc }\n}`,
    Insert: `mutation {\n  insert${graphqlType}(rows: ${rows}) { count }\n}`,
    Update: set && `mutation {\n  update${graphqlType}(where: ${where}, set: ${set}) { count }\n}`,
    Delete: `mutation {\n  delete${graphqlType}(where: ${where}) { count }\n}`,
    Follow: `subscription {\n  ${field}Changes { old { _doc } new { _doc } }\n}`,
  }[operation];
}

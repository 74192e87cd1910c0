// The audits of `graphql-http`, its client, and GraphQL Code Generator.

const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { test, before } = require("node:test");
const { codegen } = require("@graphql-codegen/core");
const { buildClientSchema, getIntrospectionQuery, parse, printSchema, validateSchema } = require("graphql");
const { auditServer, createClient } = require("graphql-http");
const typescript = require("typescript");
const { ENDPOINT, expose, sql } = require("./support");

const OPERATIONS = `
  query Top($where: FilmsWhere) { films(where: $where, orderBy: [{year: DESC}]) { nodes { id title year studioRef { name } } } }
  mutation Add($rows: [FilmsInsert!]!) { insertFilms(rows: $rows) { count } }
  subscription Follow { filmsChanges { new { title } } }`;
const USAGE = `
  import type { AddMutationVariables, TopQuery } from "./typescript-operations";
  import type { Studios } from "./typescript";
  export const ids = (top: TopQuery): string[] => top.films.nodes.map((film) => film.id);
  export const titles = (studio: Studios): string[] => studio.filmsByStudio.map((film) => film.title);
  export const complete: AddMutationVariables = { rows: [{ title: "Alien" }] };
  // @ts-expect-error The title is required.
  export const incomplete: AddMutationVariables = { rows: [{ year: 1979 }] };
  // @ts-expect-error The year can be null.
  export const years = (top: TopQuery): number[] => top.films.nodes.map((film) => film.year);`;

before(async () => {
  await sql("CREATE TABLE studios (id int PRIMARY KEY, name text); CREATE TABLE films (id bigserial PRIMARY KEY, title text NOT NULL, year int, studio int REFERENCES studios)");
  await expose("studios", "films");
});

test("all audits pass, also the optional ones", async () => {
  const results = await auditServer({ url: ENDPOINT });
  assert.ok(results.length >= 60);
  assert.deepEqual(results.filter(({ status }) => status !== "ok").map(({ name, reason }) => `${name}: ${reason}`), []);
});

test("generated types compile", async () => {
  const query = getIntrospectionQuery({ specifiedByUrl: true, directiveIsRepeatable: true, schemaDescription: true, inputValueDeprecation: true });
  const { data } = await new Promise((next, error) => createClient({ url: ENDPOINT }).subscribe({ query }, { next, error, complete() {} }));
  const schema = buildClientSchema(data);
  assert.deepEqual(validateSchema(schema), []);
  for (const plugin of ["typescript", "typescript-operations"]) {
    const filename = `${plugin}.ts`;
    const input = { filename, schema: parse(printSchema(schema)), documents: [{ document: parse(OPERATIONS) }], config: { scalars: { BigInt: "string" } } };
    writeFileSync(filename, await codegen({ ...input, plugins: [{ [plugin]: {} }], pluginMap: { [plugin]: require(`@graphql-codegen/${plugin}`) } }));
  }
  writeFileSync("usage.ts", USAGE);
  const program = typescript.createProgram(["usage.ts"], { strict: true, noEmit: true, types: [], lib: ["lib.es5.d.ts"] });
  assert.deepEqual(typescript.getPreEmitDiagnostics(program).map(({ messageText }) => messageText), []);
});

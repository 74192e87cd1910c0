// Compiles a program with the types that `photondb types` writes for a server without rows.
import { writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, expect, test } from "vitest";
import { createClient } from "../src/index.js";
import { BINARY, execute } from "./servers.js";
import { useServer } from "./support.js";

const server = useServer();
const sdk = fileURLToPath(new URL("..", import.meta.url));

const SQL = `
  CREATE TYPE state AS ENUM ('open', 'paid');
  CREATE TABLE lines (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), number serial, team text NOT NULL, state state NOT NULL DEFAULT 'open', past state[],
    at timestamptz NOT NULL DEFAULT now(), rank int, cost int NOT NULL, doubled int NOT NULL GENERATED ALWAYS AS (cost * 2) STORED,
    next int NOT NULL GENERATED ALWAYS AS (number + 1) STORED);
  CREATE INDEX by_state ON lines (state); CREATE INDEX recent ON lines (team, at); CREATE INDEX ranked ON lines (rank DESC, team);
  CREATE INDEX costly ON lines (team) WHERE cost > 9;
  CREATE FUNCTION pay(line uuid, becomes state DEFAULT 'paid', tip numeric DEFAULT 0) RETURNS void LANGUAGE sql AS 'UPDATE lines SET state = becomes WHERE id = line';
  CREATE FUNCTION all_lines() RETURNS SETOF lines STABLE LANGUAGE sql AS 'SELECT * FROM lines';
  CREATE FUNCTION totals(text) RETURNS TABLE (count int, last state) STABLE LANGUAGE sql AS $$SELECT 1, 'open'::state$$;
  CREATE FUNCTION size(a text) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1';
  CREATE FUNCTION size(a text, b text) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 2';
  CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'`;

const PROGRAM = `
  import { createClient } from "${sdk}src/index.js";
  import { createReplica } from "${sdk}src/sync.js";
  import type { Schema } from "./schema.js";

  type Same<A, B> = [A, B] extends [B, A] ? true : false;
  const is = <A, B>(_: Same<A, B>) => {};
  type State = "open" | "paid";
  type Line = Schema["lines"]["row"];
  is<keyof Schema, "lines" | "pay()" | "all_lines()" | "totals()" | "size()">(true);
  is<Pick<Line, "state" | "past" | "cost" | "doubled" | "next">, { state: State; past?: (State | null)[] | null; cost?: number; doubled?: number; next: number }>(true);
  is<Schema["lines"]["indexes"], { by_state: State; recent: [string, Date?]; ranked: [number | null, string?]; costly: string }>(true);

  const r = createClient<Schema>({ urls: "" });
  r.table("lines").insert({ team: "a", cost: 1 });
  // @ts-expect-error
  r.table("lines").insert({ team: "a", cost: 1, next: 1 });
  r.call("pay", { line: "a", tip: 1 });
  // @ts-expect-error
  r.call("pay", { line: "a", becomes: "bogus" });
  const results = [await r.ask("all_lines").run(), await r.ask("totals", ["a"]).run(), await r.ask("size", { a: "", b: "" }).run()] as const;
  is<typeof results, readonly [Line[], { count: number | null; last: State | null }[], number | null]>(true);

  const rows = await createReplica(r).table("lines").run();
  is<Pick<(typeof rows)[0], "id" | "at" | "state" | "number" | "next">, { id: string; at: Date; state: State; number?: number; next?: number }>(true);`;

async function typesIn(language: string): Promise<string> {
  const port = await server.run("r.db('rethinkdb').table('server_status')(0)('network')('reql_port')");
  return (await execute(BINARY, ["types", "--connect", `127.0.0.1:${port}`, "--language", language])).stdout;
}

beforeAll(async () => {
  const r = createClient({ urls: server.url, timeoutMs: 120_000 });
  await r.sql(SQL).run().finally(() => r.close());
  await server.run("r.table('lines').config().update({rules: {read: true, fields: {cost: {read: false}}}})");
});

test("the types of TypeScript know the declarations, the rules and the functions", async () => {
  const schema = await typesIn("typescript");
  const files = { "schema.ts": schema, "program.ts": PROGRAM, "package.json": '{"type": "module"}' };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(server.directory, name), text);
  const options = "--noEmit --strict --module nodenext --target esnext --skipLibCheck program.ts".split(" ");
  const compiler = createRequire(import.meta.url).resolve("typescript/bin/tsc");
  const { stdout } = await execute(process.execPath, [compiler, ...options], { cwd: server.directory }).catch((error) => ({ stdout: `${error}${error.stdout}` }));
  expect(stdout, schema).toBe("");
});

test("in Python, a row may lack hidden fields, and a new one has no generated ones", async () => {
  const [, row, inserted] = (await typesIn("python")).split("\nclass ");
  expect(row).toContain("cost: typing.NotRequired[int]\n    doubled: typing.NotRequired[int]\n    next: int\n");
  expect(inserted).toMatch(/ cost: int\n$/);
});

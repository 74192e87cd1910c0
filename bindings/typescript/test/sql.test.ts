import { expect, expectTypeOf, test } from "vitest";
import { clientOf, failureOf, relayTo, useServer, watch } from "./support.js";

const server = useServer();
const PASSWORD = "a long password";

test("values are parameters, and rows have their types", async () => {
  const { sql } = clientOf(server);
  const text = "'; DROP TABLE t; -- $2";
  const rows = await sql<{ text: string }>`SELECT ${text} AS text`.run();
  expectTypeOf(rows).toEqualTypeOf<{ text: string }[]>();
  expect(rows).toEqual([{ text }]);
  const query = sql`SELECT ${[2n ** 60n]}::bigint[] a, ${new Uint8Array([0, 255])}::bytea b, ${new Date(0)}::timestamptz c, ${{ n: null }}::jsonb d, '1' ~ '\d' e`;
  expect(await query.run()).toEqual([{ a: [String(2n ** 60n)], b: "\\x00ff", c: "1970-01-01T00:00:00+00:00", d: { n: null }, e: true }]);
  expect(await sql("SELECT $1::int n", [7]).results()).toMatchObject([{ columns: ["n"], rows: [{ n: 7 }], row_count: 1 }]);
  expect((await failureOf(sql`SELECT * FROM absent`.run())).body).toMatchObject({ kind: "SqlError", code: "TABLE_NOT_FOUND", sqlstate: "42P01" });
  // @ts-expect-error A missing value is a mistake.
  expect(() => sql`SELECT ${undefined}`).toThrow("undefined");
});

test("statements are repeated at other servers, and take effect once", async () => {
  const [down, lossy] = [await relayTo(server), await relayTo(server)];
  down.cut();
  for (let round = 0; round < 8; round++) {
    expect(await clientOf(server, { urls: [down.url, server.url] }).sql`SELECT 1 n;`.run()).toEqual([{ n: 1 }]);
  }
  expect((await failureOf(clientOf(down, { timeoutMs: 100 }).sql`SELECT 1`.run())).kind).toBe("OutcomeUnknown");
  expect((await failureOf(clientOf(down).sql`SELECT 1`.run({ readOnly: true }))).kind).toBe("Unreachable");

  const { sql } = clientOf(lossy);
  await sql`CREATE TABLE calls (id serial PRIMARY KEY);
    CREATE FUNCTION note_call() RETURNS int LANGUAGE sql AS 'INSERT INTO calls DEFAULT VALUES RETURNING id'`.run();
  await expect.poll(() => sql`SELECT 1 n`.run()).toEqual([{ n: 1 }]);
  lossy.hold();
  const call = sql`SELECT note_call() id`.run();
  await expect.poll(() => server.run("r.table('calls').count()")).toBe(1);
  lossy.cut();
  lossy.isDown = false;
  expect([await call, await server.run("r.table('calls').count()")]).toEqual([[{ id: 1 }], 1]);
  expect((await failureOf(sql`SELECT note_call()`.run({ readOnly: true }))).body.sqlstate).toBe("25006");
});

test("a subscription outlives its connection and changes of its table", async () => {
  const { sql } = clientOf(server);
  const relay = await relayTo(server);
  await sql`CREATE TABLE items (id INT PRIMARY KEY); INSERT INTO items SELECT generate_series(1, 4)`.run();
  const { shows, live } = watch(clientOf(relay).sql`SUBSCRIBE TO items WHERE id < ${9} OPTIONS (last_rows = 2, batch_size = 1)`);
  await shows([{ id: 3 }, { id: 4 }]);
  await sql`DELETE FROM items WHERE id IN (1, 3)`.run();
  await shows([{ id: 4 }]);
  relay.cut();
  await shows([{ id: 4 }], "stale");
  await sql`DELETE FROM items; INSERT INTO items VALUES (5), (9)`.run();
  relay.isDown = false;
  await shows([{ id: 5 }]);
  await sql`ALTER TABLE items ADD note TEXT`.run();
  await shows([{ id: 5, note: null }]);
  await sql`DROP TABLE items`.run();
  await shows(undefined, "failed");
  expect(live.state.error?.body.code).toBe("TABLE_NOT_FOUND");
});

test("a subscription recovers from a write that overflows its queue", async () => {
  const { sql } = clientOf(server);
  await sql(`CREATE SHARED TABLE pages (id INT PRIMARY KEY, body TEXT) ACCESS LEVEL public; CREATE USER 'pia' WITH PASSWORD '${PASSWORD}'`).run();
  const client = clientOf(server);
  await client.auth.logInAsUser("pia", PASSWORD);
  const { shows, live } = watch(client.sql`SELECT id FROM pages OPTIONS (last_rows = 1)`);
  await shows([]);
  await sql`INSERT INTO pages SELECT generate_series(1, 2000), repeat('x', 4000)`.run();
  await expect.poll(() => [live.state.status, live.state.data?.at(-1)]).toEqual(["live", { id: 2000 }]);
  client.close();
});

test("a subscription follows the logged-in user", async () => {
  const { sql } = clientOf(server);
  await sql`CREATE USER TABLE notes (owner TEXT)`.run();
  const client = clientOf(server);
  const { shows } = watch(client.sql`SUBSCRIBE TO notes`);
  for (const name of ["ann", "bob"]) {
    await sql(`CREATE USER '${name}' WITH PASSWORD '${PASSWORD}' ROLE user`).run();
    expect(await client.auth.logInAsUser(name, PASSWORD)).toMatchObject({ uid: name, provider: "database" });
    await shows([]);
    await client.sql`INSERT INTO notes VALUES (CURRENT_USER())`.run();
    await shows([{ owner: name }]);
  }
  await sql`ALTER USER 'bob' SET PASSWORD 'another password'`.run();
  await shows(undefined, "failed");
  expect((await failureOf(client.sql`SELECT 1`.run())).kind).toBe("Unauthorized");
  expect((await failureOf(client.auth.logInAsUser("bob", PASSWORD))).status).toBe(401);
  await expect.poll(() => server.feeds()).toBe(0);
});

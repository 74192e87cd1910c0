import { beforeAll, expect, test } from "vitest";
import { bearer, define, restrictedKey, routesOf } from "./routes.js";
import { useServer } from "./support.js";

const server = useServer();
let ann: ReturnType<typeof routesOf>;
const errorOf = async (query: string, routes = routesOf(server)) => (await routes.reql(query)).body.error;

beforeAll(async () => {
  ann = routesOf(server, bearer(await restrictedKey(server, "ann")));
  await define(server, `CREATE TYPE state AS ENUM ('open', 'paid');
    CREATE TABLE bills (id int PRIMARY KEY, who text, state state NOT NULL DEFAULT 'open', cents int, cost int);
    INSERT INTO bills VALUES (1, 'ann', 'open', 0, 5), (2, 'bob', 'paid', 0, 6);
    CREATE FUNCTION echo(a text, b int DEFAULT 3, s state DEFAULT 'open') RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT concat(a, b, s)';
    CREATE FUNCTION typed(t timestamptz, j jsonb, n numeric, l state[], OUT t2 timestamptz, OUT j2 jsonb, OUT n2 numeric, OUT l2 state[])
      IMMUTABLE LANGUAGE sql AS 'SELECT t, j, n, l';
    CREATE FUNCTION total(VARIADIC n int[]) RETURNS bigint IMMUTABLE LANGUAGE sql AS 'SELECT sum(x) FROM unnest(n) x';
    CREATE FUNCTION numbers(n int) RETURNS SETOF int IMMUTABLE LANGUAGE sql AS 'SELECT generate_series(1, n)';
    CREATE FUNCTION bill(wanted int) RETURNS bills STABLE LANGUAGE sql AS 'SELECT * FROM bills WHERE id = wanted';
    CREATE FUNCTION all_bills() RETURNS SETOF bills STABLE LANGUAGE sql AS 'SELECT * FROM bills ORDER BY id';
    CREATE FUNCTION states() RETURNS TABLE (s state, n bigint) STABLE SECURITY DEFINER LANGUAGE sql AS 'SELECT state, count(*) FROM bills GROUP BY 1 ORDER BY 1';
    CREATE FUNCTION twin(a int) RETURNS int LANGUAGE sql AS 'SELECT 1';
    CREATE FUNCTION twin(b text) RETURNS int LANGUAGE sql AS 'SELECT 2';
    CREATE FUNCTION charge(wanted int, amount int) RETURNS int SECURITY DEFINER LANGUAGE plpgsql AS $$
      DECLARE before int := (SELECT cents FROM bills WHERE id = wanted);
      BEGIN
        UPDATE bills SET cents = before + amount WHERE id = wanted;
        IF amount < 0 THEN RAISE EXCEPTION 'no refunds for %', current_user(); END IF;
        RETURN before + amount;
      END $$;
    CREATE FUNCTION open_bill(id int) RETURNS void LANGUAGE sql AS 'INSERT INTO bills (id) VALUES ($1)';
    CREATE FUNCTION sneak() RETURNS int STABLE LANGUAGE sql AS 'SELECT charge(1, 1)';
    GRANT EXECUTE ON FUNCTION echo, numbers, bill, all_bills, states, open_bill TO PUBLIC; GRANT EXECUTE ON FUNCTION charge TO ann;
    CREATE SCHEMA tools; CREATE FUNCTION tools.one() RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1'`);
  await server.run("r.table('bills').config().update({graphql: {}, rules: {read: [{field: 'who', auth: 'uid'}], fields: {cost: {read: false}}}})");
});

test("arguments and results are values of documents", async () => {
  const results: [string, unknown][] = [
    ["r.ask('echo', {a: 'x'})", "x3open"], ["r.ask('echo', {s: 'paid', a: 'x'})", "x3paid"], ["r.call('test.echo', ['x', '4'])", "x4open"], ["r.ask('echo', [null, null])", "open"],
    ["r.ask('typed', [r.epochTime(5), {a: [1]}, 1.5, ['paid']]).merge(it => ({t2: it('t2').toEpochTime()}))", { t2: 5, j2: { a: [1] }, n2: "1.5", l2: ["paid"] }],
    ["r.ask('total', [[1, 2]])", 3], ["[r.ask('numbers', [2]), r.ask('numbers', [0])]", [[1, 2], []]], ["[r.ask('bill', [2])('who'), r.ask('bill', [7])]", ["bob", null]],
    ["r.ask('all_bills')('id')", [1, 2]], ["r.ask('states')", [{ s: "open", n: 1 }, { s: "paid", n: 1 }]], ["r.call('twin', {b: 'x'})", 2],
    ["r.table('bills').map(it => r.ask('echo', [it('who')]))", ["ann3open", "bob3open"]], ["r.ask('tools.one')", 1],
  ];
  for (const [query, result] of results) expect.soft((await routesOf(server).reql(query)).body, query).toMatchObject({ result });
});

test("mistakes are explained", async () => {
  const mistakes = [["r.ask('absent')", "does not exist"], ["r.ask('echo')", "(a, b, s)"], ["r.ask('echo', {a: 'x', z: 1})", "(a, b, s)"], ["r.ask('echo', 1)", "object or an array"],
    ["r.ask('echo', ['x', 1.5])", "is not of type"], ["r.ask('echo', {a: 'x', s: 'lost'})", "22P02"], ["r.call('twin', [1])", "several overloads"],
    ["r.ask('charge', [1, 1])", "use `call`"], ["r.ask('sneak')", "Error in function `sneak`"], ["r.table('bills').map(it => r.call('charge', [1, 1]))", "Cannot nest writes"],
    ["r.table('bills').indexCreate('i', it => r.ask('echo', ['x']))", "deterministic"]];
  for (const [query, text] of mistakes) expect.soft((await errorOf(query!))?.message, query).toContain(text);
  expect((await errorOf("r.call('open_bill', [1])")).reason).toMatch(/primary_key|unique/);
  expect(await server.run("r.table('bills').sum('cents')")).toBe(0);
});

test("restricted users need a grant, and keep their rules", async () => {
  const bob = routesOf(server, bearer(await restrictedKey(server, "bob")));
  const [closed, absent] = [await errorOf("r.call('charge', [1, 1])", bob), await errorOf("r.call('chargx', [1, 1])", bob)];
  expect([closed.kind, closed.message]).toEqual(["ReqlPermissionsError", absent.message.replace("chargx", "charge")]);
  expect((await ann.reql("r.ask('all_bills')")).body.result).toMatchObject([{ id: 1, cost: null }]);
  expect((await ann.reql("r.ask('states').count()")).body.result).toBe(2);
  expect((await errorOf("r.call('open_bill', [3])", ann)).kind).toBe("ReqlPermissionsError");
  expect((await errorOf("r.call('charge', [1, -1])", ann)).message).toContain("(P0001): no refunds for ann");

  const { key } = await server.request("POST", "auth/keys", { user: "ann", scope: "readonly" });
  expect((await routesOf(server, bearer(key)).reql("r.call('charge', [1, 1])")).body.error.message).toContain("25006");
});

test("a query with a call is one transaction", async () => {
  for (const query of ["[r.call('charge', [2, 1]), r.error('no')]", "[r.table('bills').update({cents: 1}), r.call('charge', [2, -1]).default(0)]"]) {
    expect(await errorOf(query), query).toBeDefined();
  }
  expect(await server.run("r.table('bills').sum('cents')")).toBe(0);
  expect(await server.run("[r.call('open_bill', [3]), r.table('bills').get(3).delete()('deleted')]")).toEqual([null, 1]);

  const totals: number[] = await Promise.all(Array.from({ length: 16 }, () => server.run("r.call('charge', {wanted: 2, amount: 1})")));
  expect(totals.sort((a, b) => a - b)).toEqual(totals.map((_, position) => position + 1));
});

test("GraphQL has the granted functions", async () => {
  const query = '{echo(a: "x", s: "paid") numbers(n: 2) bill(wanted: 1) {id cost} other: bill(wanted: 2) {id} all_bills {who} states {s n}}';
  expect((await ann.graphql(query)).body).toEqual({ data: { echo: "x3paid", numbers: [1, 2], bill: { id: 1, cost: null }, other: null,
    all_bills: [{ who: "ann" }], states: [{ s: "open", n: "1" }, { s: "paid", n: "1" }] } });
  expect((await ann.graphql("mutation {a: charge(wanted: 1, amount: 1) b: charge(wanted: 1, amount: -1)}")).body.errors).toMatchObject([{ path: ["b"] }]);
  expect((await ann.graphql("mutation($n: Int!) {charge(wanted: 1, amount: $n)}", { n: 2 })).body).toEqual({ data: { charge: 2 } });
  for (const absent of ["{charge(wanted: 1, amount: 1)}", "{total(n: [1])}"]) expect((await ann.graphql(absent)).body.data, absent).toBeUndefined();

  await define(server, "REVOKE EXECUTE ON FUNCTION charge FROM ann");
  const { data } = (await ann.graphql("{__schema {mutationType {fields {name}}}}")).body;
  expect(data.__schema.mutationType.fields).toContainEqual({ name: "open_bill" });
  expect(data.__schema.mutationType.fields).not.toContainEqual({ name: "charge" });
});

test("many calls that change the same rows all get their turn", async () => {
  await define(server, `CREATE TABLE purses (id int PRIMARY KEY, n int); INSERT INTO purses VALUES (1, 0), (2, 0);
    CREATE FUNCTION pay_both() RETURNS void LANGUAGE sql AS $$ UPDATE purses SET n = n + 1 WHERE id = 1; UPDATE purses SET n = n + 1 WHERE id = 2 $$`);
  await Promise.all(Array.from({ length: 32 }, () => server.run(...Array<string>(8).fill("r.call('pay_both', [])"))));
  expect(await server.run("r.table('purses')('n').coerceTo('array')")).toEqual([256, 256]);
});

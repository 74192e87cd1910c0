// How much an operation reads, and what a server with little memory refuses.

const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const { test, before } = require("node:test");
const { getIntrospectionQuery } = require("graphql");
const { configure, connect, expose, follow, keyOf, metric, refused, sql, times, value } = require("./support");

const GROWTH_MAX_KB = 300_000;
const aliased = (count, field) => times(count, (n) => `a${n}: ${field}`).join(" ");
const peakKb = () => Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${process.env.PHOTONDB_PID}/status`, "utf8"))[1]);
const isLinux = process.platform === "linux";
let startKb;
let ann;

async function rowsRead(work) {
  const start = await metric("photondb_table_documents_read_total");
  await work();
  return (await metric("photondb_table_documents_read_total")) - start;
}

before(async () => {
  await sql(`CREATE TABLE teams (id int PRIMARY KEY, name text); INSERT INTO teams SELECT n, 'x' FROM generate_series(0, 1999) n;
    CREATE TABLE players (id int PRIMARY KEY, team int REFERENCES teams, score int NOT NULL); CREATE INDEX ON players (score);
    INSERT INTO players SELECT n, least(n, 1999), -n FROM generate_series(0, 2998) n; UPDATE teams SET name = repeat('x', 500000) WHERE id = 1000`);
  await expose("teams", "players");
  for (const table of ["teams", "players"]) await configure(table, { rules: { read: true } });
  ann = await keyOf("ann");
  startKb = isLinux && peakKb();
});

test("lists, relations, pages and writes scan no table", async () => {
  const { endCursor } = (await value("{ players(orderBy: {score: ASC}, first: 1000) { pageInfo { endCursor } } }")).pageInfo;
  for (const [query, needed] of [
    ["{ players { nodes { teamRef { name } } } }", 200],
    ["{ teams { nodes { playersByTeam { id } } } }", 200],
    ["{ teamsByKey(key: 1999) { playersByTeam(first: 5) { id } } }", 6],
    [`{ players(orderBy: {score: ASC}, after: "${endCursor}") { nodes { id } } }`, 100],
    ["{ players(where: {team: {in: [1500, 1600]}}, orderBy: {score: DESC}) { nodes { id } } }", 2],
    ["mutation { updatePlayers(where: {team: {eq: 7}}, set: {score: -7}) { count } }", 1],
  ]) {
    for (const token of query.startsWith("{") ? [undefined, ann] : [undefined]) {
      const read = await rowsRead(() => value(query, {}, token));
      assert.ok(read >= needed && read <= needed + 300, `${read} rows for ${query}`);
    }
  }
});

test("rows with the same key share the lookup of their relation", async () => {
  const cases = [
    ["{ players(where: {team: {eq: 1999}}, first: 1000) { nodes { teamRef { id } } } }", (data) => data.nodes],
    ["{ teamsByKey(key: 1999) { playersByTeam { teamRef { id } } } }", (data) => data.playersByTeam],
    ["{ teamsByKey(key: 1999) { playersByTeam(first: 1000) { teamRef { id } } } }", (data) => data.playersByTeam],
  ];
  for (const [query, playersOf] of cases) {
    for (const token of [undefined, ann]) {
      const players = times(1000, () => ({ teamRef: { id: 1999 } }));
      const read = await rowsRead(async () => assert.deepEqual(playersOf(await value(query, {}, token)), players));
      assert.ok(read < 1300, `${read} rows for ${query}`);
    }
  }
  assert.equal(await value("{ teamsByKey(key: -1) { playersByTeam { teamRef { id } } } }"), null);
});

test("an index alone counts the rows with a value", async () => {
  const read = await rowsRead(async () => assert.equal(await value("{ playersCount(where: {team: {eq: 1999}}) }"), 1000));
  assert.ok(read < 100, `${read} rows`);
});

test("operations at the limits run", async () => {
  await value(`{ playersByKey(key: 1) { ${"teamRef { playersByTeam { ".repeat(4)} id ${"} } ".repeat(4)} } }`);
  await value(`{ playersByKey(key: 1) { ${aliased(999, "id")} } }`);
  assert.equal((await value("{ teams(first: 1000) { nodes { playersByTeam { id } } } }")).nodes.length, 1000);
  const last = await value("{ teams(where: {id: {ge: 1998}}) { nodes { playersByTeam { id } } } }", {}, ann);
  assert.deepEqual(last.nodes.map((team) => team.playersByTeam.length), [1, 1000]);
  await value(getIntrospectionQuery(), {}, ann);
  await value(`mutation { ${aliased(300, "deleteTeams(where: {id: {eq: -1}}) { rows { id } }")} }`);
});

test("deep, wide and aliased operations are refused before they read", async () => {
  const doubling = (leaf) => `${times(40, (n) => `fragment f${n} on Query { ...f${n + 1} ...f${n + 1} }`).join(" ")} fragment f40 on Query { ${leaf} }`;
  const repeated = `query ($where: TeamsWhere) { ${aliased(300, "teamsCount(where: $where)")} }`;
  const cases = [
    [/^TooLarge.*depth/, `{ playersByKey(key: 1) { ${"teamRef { playersByTeam { ".repeat(4)} teamRef { id } ${"} } ".repeat(4)} } }`],
    [/^TooLarge/, "{a".repeat(100_000)],
    [/^TooLarge/, `{ teamsCount(where: ${"{not:".repeat(2000)}{}${"}".repeat(2000)}) }`],
    [/^TooLarge/, `query ($a: ${"[".repeat(4000)}Int${"]".repeat(4000)}) { teamsCount }`],
    [/^TooLarge.*1000 fields/, `{ ${aliased(1001, "teamsCount")} }`],
    [/^TooLarge.*tokens/, `{ teamsCount ${"@a ".repeat(100_000)} }`],
    [/^TooLarge/, `{ ...f0 } ${doubling("teamsCount")}`],
    [/^TooLarge/, `{ ...f0 } ${doubling("...f0")}`],
    [/^BadRequest/, `{ teamsCount } ${doubling("teamsCount")}`],
    [/^BadRequest/, `{ ...f0 } fragment f0 on Query { teamsCount } ${doubling("teamsCount")}`],
    [/^BadRequest.*itself/, "{ ...a } fragment a on Query { ...a }"],
    [/^TooLarge.*first/, "{ teams(first: 1001) { nodes { id } } }"],
    [/^BadRequest.*first/, "{ teams(first: -1) { nodes { id } } }"],
    [/^TooLarge.*rows/, "{ teams(first: 1000) { nodes { playersByTeam(first: 1000) { id } } } }"],
    [/^TooLarge.*rows/, `{ ${aliased(101, "teams(first: 1000) { nodes { id } }")} }`],
    [/^TooLarge.*introspection/, `{ __schema { types { ${"inputFields { type { ofType { ofType { ".repeat(15)} name ${"} } } } ".repeat(15)} } } }`],
    [/^TooLarge.*introspection/, `{ __schema { types { fields { ${aliased(900, "name")} } } } }`],
    [/conditions/, repeated, { where: { or: times(100, (eq) => ({ id: { eq } })) } }],
    [/limit|memory/i, repeated, { where: { name: { eq: "x".repeat(500_000) } } }],
    [/nest|deep/i, repeated, JSON.parse(`{"where":${'{"not":'.repeat(1000)}{}${"}".repeat(1001)}`)],
  ];
  for (const [pattern, query, variables] of cases) {
    for (const token of [undefined, ann]) assert.equal(await rowsRead(() => refused(pattern, query, variables, token)), 0);
  }
});

test("large results end at a limit", async () => {
  await refused(/limit|memory/i, `{ teamsByKey(key: 1000) { ${aliased(999, "name")} } }`);
  await refused(/limit|memory/i, `{ teams(first: 1000) { nodes { ${"a".repeat(500_000)}: id } } }`, {}, ann);
  const square = "playersByTeam { teamRef { playersByTeam { id } } }";
  for (const query of [`{ teamsByKey(key: 1999) { ${aliased(200, square)} } }`, `{ ${aliased(200, `teamsByKey(key: 1999) { ${square} }`)} }`]) {
    assert.ok((await rowsRead(() => refused(/^TooLarge.*100000 rows/, query))) < 300_000);
  }
  await refused(/^TooLarge.*100000 rows/, `{ teamsByKey(key: 1999) { ${square} } }`);
  const explosion = `${"playersByTeam { teamRef { ".repeat(3)} playersByTeam { id } ${"} } ".repeat(3)}`;
  await refused(/100000 rows/, `mutation { updateTeams(where: {id: {eq: 1999}}, set: {name: "y"}) { rows { ${explosion} } } }`);
  assert.deepEqual(await value("{ teamsByKey(key: 1999) { name } }"), { name: "x" });
});

test("a list without `first` is whole, or fails", async (context) => {
  const query = "{ teamsByKey(key: 1999) { playersByTeam { id } } }";
  assert.equal((await value(query)).playersByTeam.length, 1000);
  await sql("INSERT INTO players VALUES (5000, 1999, 1)");
  await refused(/more than 1000 rows.*playersByTeamConnection/, query);
  await refused(/more than 1000 rows/, "{ teams(where: {id: {gt: 1990}}) { nodes { playersByTeam { id } } } }");
  await refused(/more than 1000 rows/, 'mutation { updateTeams(where: {id: {eq: 1999}}, set: {name: "y"}) { rows { playersByTeam { id } } } }');
  assert.deepEqual(await value("{ teamsByKey(key: 1999) { name } }"), { name: "x" });

  const client = connect(context);
  const some = await follow(client, "subscription { players(where: {id: {lt: 150}}) { nodes { id } } }");
  await some.reaches({ nodes: times(150, (id) => ({ id })) });
  assert.match(await (await follow(client, "subscription { players { nodes { id } } }")).ended(), /more than 1000 rows/);
});

test("the process has stayed small", { skip: !isLinux }, () => assert.ok(peakKb() - startKb < GROWTH_MAX_KB, `from ${startKb} to ${peakKb()} KB`));

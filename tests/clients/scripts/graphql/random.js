// Random operations must answer as the executor of `graphql` does over the visible rows.

const assert = require("node:assert/strict");
const { test, before } = require("node:test");
const { buildClientSchema, getIntrospectionQuery, graphql, validateSchema } = require("graphql");
const { configure, connect, expose, follow, keyOf, reql, request, sql, times, value } = require("./support");

const ROUNDS = Number(process.env.PHOTONDB_GRAPHQL_ROUNDS);
let seed = Number(process.env.PHOTONDB_GRAPHQL_SEED ?? 1);
const below = (bound) => (seed = (seed * 48271) % 2147483647) % bound;
const pick = (items) => items[below(items.length)];

// The values of each column in ascending order.
const WORDS = ["", "a", `${"b".repeat(300)}1`, `${"b".repeat(300)}2`, "é"];
const COLUMNS = {
  studios: { id: ["-3", "2", "10", "9007199254740993", "9007199254740994"], name: WORDS },
  films: {
    id: times(40, (id) => id),
    studio: ["-3", "2", "10", "9007199254740993", "9007199254740994"],
    year: [-1, 1980, 1990, 2000],
    title: WORDS,
    cost: ["-20", "0.5", "9", "100.000000000000000001"],
    seen: ["1969-12-31T23:59:59Z", "2030-01-01T00:00:00.000001Z", "2030-01-01T00:00:00.000002Z"],
  },
  reviews: { id: times(40, (id) => id), film: [0, 1, 2, 3, 99], stars: [0.5, 2, 5], good: [false, true] },
};
const REQUIRED = ["id", "title"];
// The other table, the own column and the other one.
const RELATIONS = {
  studios: { filmsByStudio: ["films", "id", "studio"] },
  films: { studioRef: ["studios", "studio", "id"], reviews: ["reviews", "id", "film"] },
  reviews: { subject: ["films", "film", "id"] },
};
const RELATION_TESTS = { eq: (n) => n === 0, ne: (n) => n !== 0, lt: (n) => n < 0, le: (n) => n <= 0, gt: (n) => n > 0, ge: (n) => n >= 0 };
const rows = {};
const tokens = {};
let schema;

const typeOf = (table) => table[0].toUpperCase() + table.slice(1);
const isNull = (item) => item === null || item === undefined;
const compare = (values, left, right) => values.indexOf(left) - values.indexOf(right);
const literal = (input) => JSON.stringify(input).replaceAll(/"(\w+)":/g, "$1:").replaceAll(/"(ASC|DESC)"/g, "$1");

function matches(table, row, where = {}) {
  return Object.entries(where).every(([name, part]) => {
    if (name === "not") return !matches(table, row, part);
    if (name === "and") return part.every((inner) => matches(table, row, inner));
    if (name === "or") return part.some((inner) => matches(table, row, inner));
    return Object.entries(part).every(([operator, operand]) => {
      if (operator === "isNull") return isNull(row[name]) === operand;
      if (operator === "in") return operand.includes(row[name]);
      return !isNull(row[name]) && RELATION_TESTS[operator](compare(COLUMNS[table][name], row[name], operand));
    });
  });
}

function select(table, uid, { where, orderBy = [] }) {
  const keys = orderBy.flatMap(Object.entries);
  keys.push(["id", keys.at(-1)?.[1]]);
  const byKey = (left, right, [name, direction]) =>
    isNull(left[name]) - isNull(right[name]) || compare(COLUMNS[table][name], left[name], right[name]) * (direction === "DESC" ? -1 : 1);
  const found = rows[table].filter((row) => (!uid || row.owner === uid) && matches(table, row, where));
  return found.toSorted((left, right) => keys.map((key) => byKey(left, right, key)).find(Boolean) ?? 0);
}

function fieldResolver(parent, input, uid, { fieldName, parentType }) {
  const first = input.first ?? 100;
  if (!parent) {
    const [, table, kind] = /^([a-z]+)(.*)/.exec(fieldName);
    const found = select(table, uid, input);
    if (kind === "Count") return found.length;
    if (kind === "ByKey") return found.find((row) => row.id === input.key);
    return { nodes: found.slice(0, first), pageInfo: { hasNextPage: found.length > first } };
  }
  const [table, own, other] = RELATIONS[parentType.name.toLowerCase()]?.[fieldName] ?? [];
  if (!table) return parent[fieldName];
  const found = select(table, uid, input).filter((row) => row[other] === parent[own]);
  return other === "id" ? found[0] : found.slice(0, first);
}

const expected = async (source, uid) => JSON.stringify(await graphql({ schema, source, contextValue: uid, fieldResolver }));

function randomWhere(table, depth = 2) {
  const where = {};
  for (let count = below(3); count > 0; count--) {
    const [name, values] = pick(Object.entries(COLUMNS[table]));
    const comparison = () => pick([["isNull", below(3) === 0], ["in", times(below(4), () => pick(values))], ["eq", pick(values)], ...times(2, () => [pick(Object.keys(RELATION_TESTS)), pick(values)])]);
    if (depth === 0 || below(4) > 0) where[name] = Object.fromEntries(times(1 + below(2), comparison));
    else if (below(3) === 0) where.not = randomWhere(table, depth - 1);
    else where[pick(["and", "or"])] = times(below(3), () => randomWhere(table, depth - 1));
  }
  return where;
}

function randomOrder(table) {
  return [...new Set(times(below(3), () => pick(Object.keys(COLUMNS[table]))))].map((name) => ({ [name]: pick(["ASC", "DESC"]) }));
}

function randomFields(table, depth) {
  const field = () => {
    const kind = below(depth > 0 ? 6 : 2);
    if (kind < 2) return `${pick(["", `a${seed}: `])}${pick([...Object.keys(COLUMNS[table]), "__typename"])} ${pick(["", "", "", "@skip(if: true)"])}`;
    if (kind === 2) return `... on ${typeOf(table)} @include(if: ${below(4) > 0}) ${randomFields(table, depth - 1)}`;
    const [name, [target, , other]] = pick(Object.entries(RELATIONS[table]));
    const call = other === "id" || kind === 3 ? name : `a${seed}: ${name}(where: ${literal(randomWhere(target))}, first: ${below(4)})`;
    return `${call} ${randomFields(target, depth - 1)}`;
  };
  return `{ ${times(1 + below(3), field).join(" ")} }`;
}

function randomValues(table) {
  const entries = Object.entries(COLUMNS[table]).map(([name, values]) => [name, pick(REQUIRED.includes(name) ? values : [...values, null, undefined])]);
  return Object.fromEntries(entries.filter(([name, item]) => name !== "id" && item !== undefined));
}

async function randomUpdate(table, uid) {
  const where = { and: [randomWhere(table), { id: { in: times(4, () => pick(COLUMNS[table].id)) } }] };
  // Writes refuse empty conditions.
  if (/\{\}|"and":\[\]/.test(JSON.stringify(where))) return randomUpdate(table, uid);
  const set = randomValues(table);
  const found = select(table, uid, { where });
  const query = `mutation { update${typeOf(table)}(where: ${literal(where)}, set: ${literal(set)}) { count } }`;
  assert.deepEqual(await value(query, {}, tokens[uid]), { count: found.length }, query);
  for (const row of found) Object.assign(row, set);
}

before(async () => {
  await sql(`CREATE TABLE studios (id bigint PRIMARY KEY, name text, owner text);
    CREATE TABLE films (id int PRIMARY KEY, studio bigint REFERENCES studios, year int, title text NOT NULL, cost numeric, seen timestamptz, owner text);
    CREATE INDEX ON films (year); CREATE INDEX ON films (title); CREATE INDEX ON films (cost); CREATE INDEX ON films (seen); CREATE INDEX ON films (year, title)`);
  await reql('r.tableCreate("reviews")');
  await reql('r.expr(["film", "stars"]).forEach(name => r.table("reviews").indexCreate(name))');
  await reql('r.table("reviews").indexWait()');
  await expose("studios");
  await configure("films", { graphql: { relations: { reviews: { field: "id", table: "reviews", index: "film" } } } });
  const fields = { id: "Int", film: "Int", stars: "Float", good: "Boolean", owner: "String" };
  await configure("reviews", { graphql: { fields, relations: { subject: { field: "film", table: "films" } } } });
  for (const table of Object.keys(COLUMNS)) {
    rows[table] = COLUMNS[table].id.map((id) => ({ id, owner: pick(["ann", "ann", "bob"]), ...randomValues(table) }));
    await value(`mutation ($rows: [${typeOf(table)}Insert!]!) { insert${typeOf(table)}(rows: $rows) { count } }`, { rows: rows[table] });
    await configure(table, { rules: { owner: "owner" } });
  }
  tokens.ann = await keyOf("ann");
  schema = buildClientSchema((await request(getIntrospectionQuery())).data);
  assert.deepEqual(validateSchema(schema), []);
});

function rounds(name, count, round) {
  test(name, async (context) => {
    for (let number = 0; number < count; number++) await round(pick(["studios", "films", "films", "reviews"]), pick([undefined, "ann"]), context);
  });
}

rounds("queries and updates", ROUNDS, async (table, uid) => {
  const query = `{
    ${table}(where: ${literal(randomWhere(table))}, orderBy: ${literal(randomOrder(table))} ${pick(["", `first: ${below(6)}`])}) { nodes { ...row } pageInfo { hasNextPage } more: nodes ${randomFields(table, 1)} }
    ${table}Count(where: ${literal(randomWhere(table))})
    ${table}ByKey(key: ${literal(pick(COLUMNS[table].id))}) { id ...row }
  } fragment row on ${typeOf(table)} ${randomFields(table, 3)}`;
  assert.equal(`${JSON.stringify(await request(query, {}, tokens[uid]))} ${uid} ${query}`, `${await expected(query, uid)} ${uid} ${query}`);
  await randomUpdate(table, uid);
});

rounds("pages have each row once", ROUNDS, async (table, uid) => {
  const input = { where: randomWhere(table), orderBy: randomOrder(table) };
  const query = `query ($where: ${typeOf(table)}Where, $orderBy: [${typeOf(table)}OrderBy!], $after: String) {
    ${table}(where: $where, orderBy: $orderBy, after: $after, first: ${3 + below(9)}) { nodes { id } pageInfo { endCursor hasNextPage } } }`;
  const found = [];
  for (let info = { endCursor: null, hasNextPage: true }; info.hasNextPage && found.length < 100; ) {
    const page = await value(query, { ...input, after: info.endCursor }, tokens[uid]);
    found.push(...page.nodes.map((row) => row.id));
    info = page.pageInfo;
  }
  assert.equal(`${found} ${uid} ${literal(input)}`, `${select(table, uid, input).map((row) => row.id)} ${uid} ${literal(input)}`);
});

rounds("pages of a nested list have each row once", ROUNDS / 2, async (table, uid) => {
  const [parent, name, [child, own, other]] = table === "studios" ? [table, "filmsByStudio", RELATIONS.studios.filmsByStudio] : ["films", "reviews", RELATIONS.films.reviews];
  const row = pick(select(parent, uid, {}).slice(0, 4));
  if (!row) return;
  const input = { where: randomWhere(child, 0), orderBy: randomOrder(child) };
  const query = `query ($where: ${typeOf(child)}Where, $orderBy: [${typeOf(child)}OrderBy!], $after: String) { ${parent}ByKey(key: ${literal(row.id)}) {
    page: ${name}Connection(where: $where, orderBy: $orderBy, after: $after, first: ${1 + below(3)}) { nodes { id } pageInfo { endCursor hasNextPage } } } }`;
  const found = [];
  for (let info = { endCursor: null, hasNextPage: true }; info.hasNextPage && found.length < 100; ) {
    const { page } = await value(query, { ...input, after: info.endCursor }, tokens[uid]);
    found.push(...page.nodes.map(({ id }) => id));
    info = page.pageInfo;
  }
  const wanted = select(child, uid, input).filter((item) => item[other] === row[own]);
  assert.equal(`${found} ${uid} ${literal(input)}`, `${wanted.map(({ id }) => id)} ${uid} ${literal(input)}`);
});

rounds("subscriptions reach the answer of their query", ROUNDS / 5, async (table, uid, context) => {
  const column = pick({ studios: ["id"], films: ["id", "year", "title", "seen", "studio"], reviews: ["id", "stars"] }[table]);
  const where = literal({ and: [randomWhere(table)], [column]: { isNull: false } });
  const query = `{ ${table}(where: ${where}, orderBy: {${column}: ${pick(["ASC", "DESC"])}}, first: ${below(9)}) { nodes ${randomFields(table, 3)} } }`;
  const feed = await follow(connect(context, tokens[uid]), `subscription ${query}`);
  for (let step = 0; step < 6; step++) {
    await feed.reaches(JSON.parse(await expected(query, uid)).data[table]).catch((error) => assert.fail(`${uid} ${query}\n${error.message}`));
    await randomUpdate(pick(Object.keys(COLUMNS)));
  }
  feed.stop();
});

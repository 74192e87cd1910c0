// Schemas, values and mutations.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { ENDPOINT, ORIGIN, configure, expose, keyOf, post, refused, reql, request, sql, value } = require("./support");

const fieldsOf = async (name, token) =>
  (await value("query ($name: String!) { __type(name: $name) { fields { name } } }", { name }, token))?.fields.map((field) => field.name);

test("one sample gives the types, and a wrong value fails only its field", async () => {
  await reql('r.tableCreate("loose")');
  await reql('r.table("loose").insert([{id: 1, n: 1, mixed: 1, "a b": true, at: r.epochTime(1), __x: "x"}, {id: 2, mixed: "x", a_b: "kept", not: 1}])');
  await expose("loose");
  const fields = { id: "Float", n: "Float", mixed: "JSON", a_b: "String", at: "DateTime", __x: "String", not: "Float" };
  await reql('r.table("loose").insert({id: 3, n: "text", later: 1, mixed: {a: 1}})');
  await configure("loose", { graphql: { relations: { other: { field: "mixed", table: "loose" } } } });
  assert.deepEqual(await reql('r.table("loose").config()("graphql")("fields")'), fields);
  const { data, errors } = await request("{ loose { nodes { n other { _x at } } } }");
  assert.deepEqual(data.loose.nodes, [{ n: 1, other: { _x: "x", at: "1970-01-01T00:00:01Z" } }, { n: null, other: null }, { n: null, other: null }]);
  assert.deepEqual(errors.map(({ path, locations }) => [path, locations]), [[["loose", "nodes", 2, "n"], [{ line: 1, column: 19 }]]]);
  assert.equal(await value("{ looseCount(where: {n: {gt: 0}}) }"), 1);
  assert.deepEqual(await value("{ looseByKey(key: 3) { n: other { id } _doc } }"), { n: null, _doc: { id: 3, n: "text", later: 1, mixed: { a: 1 } } });
  await refused(/^BadRequest/, "mutation { insertLoose(rows: {n: 1}) { count } }");
  await reql('[r.table("loose").insert({id: 4, n: {a: 1}}), r.table("loose").indexCreate("n"), r.table("loose").indexWait()]');
  for (const where of ["{n: {isNull: false}}", "{n: {ne: 1}}"]) {
    assert.equal(await value(`{ looseCount(where: ${where}) }`), 2);
    assert.equal((await value(`{ loose(where: ${where}, orderBy: [{n: ASC}]) { nodes { id } } }`)).nodes.length, 2);
  }
  await configure("loose", { graphql: { fields: null } });
  assert.ok((await fieldsOf("Loose")).includes("later"));
  await configure("loose", { graphql: null });
  await refused(/^BadRequest.*loose/, "{ looseCount(where: {n: {gt: 0}}) }");
});

test("mistakes and clashing names are refused where they are made", async () => {
  await sql('CREATE TABLE items (id int PRIMARY KEY, parent int REFERENCES items, "名" text); CREATE TABLE "itemsCount" (id int); CREATE TABLE query (id int)');
  await expose("items");
  await assert.rejects(expose("itemsCount"), /clashes.*graphql\.name/);
  await assert.rejects(expose("query"), /clashes with a built-in/);
  await assert.rejects(sql('ALTER TABLE items ADD "parentRef" int'), /clash/);
  const relations = [{ field: "id" }, { field: "id", table: "none" }, { field: "id", table: "items", index: "none" }];
  for (const graphql of [true, { nmae: "a" }, { name: "a b" }, { name: "__a" }, { fields: { a: "Text" } }, ...relations.map((a) => ({ relations: { a } }))]) {
    await assert.rejects(configure("query", { graphql }), /^Error: In `graphql/);
  }
  await configure("query", { graphql: { name: "searches" } });
  assert.deepEqual(await value("mutation { insertSearches(rows: {id: 1}) { count } }"), { count: 1 });
  await sql("ALTER TABLE items ADD size int; TRUNCATE items");
  assert.deepEqual(await fieldsOf("Items"), ["id", "parent", "u540d", "size", "parentRef", "itemsByParent", "itemsByParentConnection", "_doc"]);
});

test("views have no mutations", async () => {
  await sql("CREATE TABLE base (id int PRIMARY KEY); CREATE VIEW plain AS SELECT id FROM base; CREATE MATERIALIZED VIEW kept AS SELECT id FROM base");
  await assert.rejects(expose("plain"), /Only SQL/);
  await expose("base", "kept");
  assert.equal(await value("{ keptCount }"), 0);
  assert.deepEqual((await fieldsOf("Mutation")).filter((name) => /insert(Base|Kept)/.test(name)), ["insertBase"]);
});

test("values keep their digits", async () => {
  await sql("CREATE TABLE exact (id bigint PRIMARY KEY, price numeric(8, 2), wide numeric(30, 3), day date, at timestamptz, data bytea, tags bigint[], notes jsonb, r real)");
  await expose("exact");
  const row = { id: "-9223372036854775808", price: "1.10", wide: "123456789012345678901.500", day: "2030-01-31T00:00:00Z", at: "2030-01-31T01:02:03.000004Z", data: "AP8=", tags: ["9007199254740993", null], notes: [15, ["exact"]], r: 0.1 };
  const fields = `{ ${Object.keys(row).join(" ")} }`;
  assert.deepEqual(await value(`mutation ($row: ExactInsert!) { insertExact(rows: [$row]) { rows ${fields} } }`, { row }), { rows: [row] });
  assert.deepEqual(await value(`{ exactByKey(key: ${row.id}) ${fields} }`), row);
  const count = "query ($where: ExactWhere) { exactCount(where: $where) }";
  for (const [name, eq] of Object.entries(row)) assert.equal(await value(count, { where: { [name]: { eq, in: [eq] } } }), 1, name);
  for (const where of [{ price: { ge: "1.101" } }, { wide: { eq: `${row.wide}1` } }, { id: { gt: "-9007199254740999" } }]) assert.equal(await value(count, { where }), 0);
  for (const where of [{ id: { eq: 2 ** 53 } }, { price: { eq: "NaN" } }, { at: { eq: "today" } }, { r: { eq: "1" } }, { tags: { gt: [] } }]) await refused(/^BadRequest/, count, { where });
});

test("an undeclared BigInt takes only values that it can order", async () => {
  await reql("r.tableCreate('longs')");
  await configure("longs", { graphql: { fields: { id: "Int", big: "BigInt" } } });
  const insert = "mutation ($rows: [LongsInsert!]!) { insertLongs(rows: $rows) { count } }";
  const ordered = ["-9007199254740992", "5", "9007199254740993", "9223372036854775807"];
  await value(insert, { rows: ordered.map((big, position) => ({ id: -position - 1, big })) });
  const { nodes } = await value("{ longs(orderBy: {big: ASC}) { nodes { big } } }");
  assert.deepEqual(nodes.map((row) => row.big), ordered);

  const big = "-9007199254740993";
  await refused(/Declare its column/, insert, { rows: [{ id: 1, big }] });
  await refused(/Declare its column/, `{ longsCount(where: {big: {gt: "${big}"}}) }`);
  assert.equal(await value(`{ longsCount(where: {big: {ne: "${big}"}}) }`), 4);
});

test("a mutation is all or nothing, and its fields run in order", async () => {
  await sql("CREATE TABLE tasks (id serial PRIMARY KEY, title text DEFAULT 'new', notes jsonb, parent int REFERENCES tasks)");
  await expose("tasks");
  const { data } = await request(`mutation ($unset: String) {
    z: insertTasks(rows: [{title: $unset, notes: {a: 1}}, {title: null, parent: 1}]) { rows { id title parentRef { id } } }
    a: updateTasks(where: {id: {eq: 1}}, set: {title: $unset, notes: {b: 2}}) { count rows { title notes } }
    none: insertTasks(rows: []) { count rows { id } }
    deleteTasks(where: {title: {isNull: true}}) { count rows { id } } }`);
  assert.deepEqual(data, {
    z: { rows: [{ id: 1, title: "new", parentRef: null }, { id: 2, title: null, parentRef: { id: 1 } }] },
    a: { count: 1, rows: [{ title: "new", notes: { b: 2 } }] },
    none: { count: 0, rows: [] },
    deleteTasks: { count: 1, rows: [{ id: 2 }] },
  });
  await refused(/Duplicate/, "mutation { a: insertTasks(rows: {id: 7}) { count } b: insertTasks(rows: [{id: 8}, {id: 1}]) { count } }");
  await refused(/Foreign key/, "mutation { deleteTasks(where: {}) { count } insertTasks(rows: {parent: 1}) { count } }");
  assert.deepEqual(await value("{ tasks { nodes { id } } }"), { nodes: [{ id: 1 }] });
});

test("no accident widens a write", async () => {
  const byId = "mutation ($id: Int) { deleteTasks(where: {id: {eq: $id}}) { count } }";
  const byWhere = "mutation ($where: TasksWhere = {id: {eq: 0}}) { deleteTasks(where: $where) { count } }";
  await refused(/has no value/, byId);
  await refused(/isNull/, byId, { id: null });
  for (const where of [null, { id: {} }, { id: null }, { and: null }, { and: [] }, { or: [{}] }, { di: { eq: 1 } }, []]) await refused(/^BadRequest/, byWhere, { where });
  for (const where of [{ or: [] }, { id: { in: [] } }, { not: {} }]) assert.deepEqual(await value(byWhere, { where }), { count: 0 });
  await refused(/where/, "mutation { deleteTasks { count } }");
  const query = "mutation { deleteTasks(where: {}) { count } }";
  assert.equal((await fetch(`${ENDPOINT}?${new URLSearchParams({ query })}`)).status, 405);
  assert.equal((await fetch(ENDPOINT, { method: "POST", body: JSON.stringify({ query }) })).status, 415);
  assert.equal(await value("query ($id: Int) { tasksCount(where: {id: {eq: $id}}) }"), 1);
});

test("keys of several columns, and cursors of other lists", async () => {
  await sql(`CREATE TABLE seats (line text, n int, PRIMARY KEY (line, n)); INSERT INTO seats VALUES ('a', 1), ('a', 2), ('b', 1);
    CREATE TABLE tickets (id text PRIMARY KEY, line text, n int, FOREIGN KEY (line, n) REFERENCES seats); INSERT INTO tickets VALUES ('x', 'a', 2), ('y', 'a', NULL)`);
  await expose("seats", "tickets");
  assert.deepEqual(await value('{ seatsByKey(key: ["a", 2]) { ticketsByLineN { id } } }'), { ticketsByLineN: [{ id: "x" }] });
  assert.deepEqual(await value(`{ tickets(where: {id: {gt: "${"a".repeat(2000)}"}}) { nodes { line_nRef { n } } } }`), { nodes: [{ line_nRef: { n: 2 } }, { line_nRef: null }] });
  const page = "query ($after: String, $by: [SeatsOrderBy!] = {line: DESC}) { seats(first: 2, after: $after, orderBy: $by) { nodes { line n } pageInfo { endCursor } } }";
  const after = (await value(page)).pageInfo.endCursor;
  assert.deepEqual((await value(page, { after })).nodes, [{ line: "a", n: 1 }]);
  await refused(/no cursor/, page, { after, by: { n: "DESC" } });
  await refused(/no cursor/, page, { after: "x" });
  await refused(/no order/, page, { by: { n: "ASC", line: "ASC" } });
});

test("a restricted user sees only open tables and visible rows", async () => {
  await sql(`CREATE TABLE vaults (id int PRIMARY KEY, owner text); CREATE TABLE coins (id int PRIMARY KEY, owner text NOT NULL, vault int NOT NULL REFERENCES vaults);
    INSERT INTO vaults VALUES (1, 'bob')`);
  await expose("vaults", "coins");
  const ann = await keyOf("ann");
  assert.deepEqual(await fieldsOf("Query", ann), ["_empty"]);
  assert.deepEqual(await post(`${ORIGIN}/api/graphql/none`, { query: "{ _empty }" }, ann), { data: { _empty: null } });
  assert.equal((await post(`${ORIGIN}/api/graphql/none`, { query: "{ _empty }" })).errors[0].extensions.code, "NotFound");
  await configure("coins", { rules: { owner: "owner" } });
  const query = "{ coinsByKey(key: 1) { owner vaultRef { id } } }";
  await value("mutation { insertCoins(rows: {id: 1, vault: 1}) { count } }", {}, ann);
  assert.deepEqual(await value(query), { owner: "ann", vaultRef: { id: 1 } });
  await refused(/^BadRequest.*vaultRef/, query, {}, ann);
  assert.equal(await fieldsOf("Vaults", ann), undefined);
  await configure("vaults", { rules: { owner: "owner", insert: "(auth, row) => true" } });
  assert.deepEqual(await value(query, {}, ann), { owner: "ann", vaultRef: null });
  assert.deepEqual(await value('mutation { insertVaults(rows: {id: 2, owner: "bob"}) { count rows { id } } }', {}, ann), { count: 1, rows: [] });
});

test("each caller has their own rows of a user table", async () => {
  await sql("CREATE USER TABLE diary (id int PRIMARY KEY, body text, earlier int REFERENCES diary)");
  await expose("diary");
  for (const uid of ["ann", "bob", undefined]) {
    const token = uid && (await keyOf(uid));
    const body = `of ${uid}`;
    await value("mutation ($body: String) { insertDiary(rows: [{id: 1, body: $body}, {id: 2, earlier: 1}]) { count } }", { body }, token);
    assert.deepEqual(await value("{ diary(orderBy: {id: DESC}) { nodes { earlierRef { body } } } }", {}, token), { nodes: [{ earlierRef: { body } }, { earlierRef: null }] });
    assert.deepEqual(Object.keys((await value("{ diaryByKey(key: 1) { all: _doc } }", {}, token)).all), ["_updated", "body", "id"]);
    assert.deepEqual(await value('mutation { updateDiary(where: {}, set: {body: ""}) { count } }', {}, token), { count: 2 });
    await refused(/_user/, "{ diaryByKey(key: 1) { _user } }", {}, token);
    await refused(/_user/, 'mutation { insertDiary(rows: {id: 3, _doc: {_user: "eve"}}) { count } }', {}, token);
  }
});

test("an error names its root field, and the kind of constraint", async () => {
  await sql("CREATE TABLE logins (id bigint PRIMARY KEY, name text UNIQUE, boss bigint REFERENCES logins); INSERT INTO logins VALUES (1, 'ann')");
  await expose("logins");
  for (const [row, constraint] of [['{id: "1"}', "primary_key"], ['{id: "3", name: "ann"}', "unique"], ['{id: "3", boss: "9"}', "foreign_key"]]) {
    for (const selected of ["count", "rows { id }"]) {
      const insert = (rows) => `insertLogins(rows: ${rows}) { ${selected} }`;
      const { errors } = await request(`mutation { first: ${insert('{id: "2"}')}\nwrong: ${insert(row)} last: ${insert('{id: "4"}')} }`);
      assert.deepEqual([errors[0].path, errors[0].locations, errors[0].extensions.constraint], [["wrong"], [{ line: 2, column: 1 }], constraint]);
    }
  }
});

test("pages have each row once, although values or keys are below -2^53", async () => {
  const LOW = -9007199254740995n;
  const tables = { low_values: [[1, 7], [2, 7], [3, 7], [4, 7], [5, LOW]], low_keys: [[LOW - 2n, 7], [LOW - 1n, 7], [LOW, 7], [1, 7], [2, 6]] };
  for (const [table, rows] of Object.entries(tables)) {
    await sql(`CREATE TABLE ${table} (id bigint PRIMARY KEY, hash bigint NOT NULL, n int NOT NULL DEFAULT 0);
      CREATE INDEX ON ${table} (hash); CREATE INDEX ON ${table} (n); INSERT INTO ${table} VALUES ${rows.map((row) => `(${row})`)}`);
    await expose(table);

    for (const order of ["{hash: ASC}", "{hash: DESC}", "{n: ASC}", "{n: DESC}", "{id: ASC}", "{id: DESC}"]) {
      const query = `query ($after: String) { ${table}(orderBy: ${order}, first: 2, after: $after) { nodes { id } pageInfo { endCursor } } }`;
      const ids = [];
      let after = null;
      for (let pages = 0; pages < 3; pages++) {
        const page = await value(query, { after });
        ids.push(...page.nodes.map((row) => row.id));
        after = page.pageInfo.endCursor;
      }
      assert.deepEqual(ids.toSorted(), rows.map(([id]) => String(id)).toSorted(), `${table} by ${order}`);
    }
  }
});

test("sampled fields follow a change of columns", async () => {
  await reql('r.tableCreate("shops")');
  await reql('r.table("shops").insert({id: 1, city: "Oslo", fax: "none", size: "3"})');
  await expose("shops");

  await sql("ALTER TABLE shops RENAME COLUMN city TO town");
  await sql("ALTER TABLE shops DROP COLUMN fax, ALTER COLUMN size TYPE int USING size::int");
  assert.deepEqual(await value("{ shops { nodes { town size } } }"), { nodes: [{ town: "Oslo", size: 3 }] });
  await refused(/city/, "{ shops { nodes { city } } }");
  await refused(/fax/, "{ shops { nodes { fax } } }");
});

test("the schema has no names from rows that rules hide", async () => {
  const ann = await keyOf("ann");
  const rules = { owner: "author" };
  const orders = {
    together: [{ graphql: {}, rules }],
    before: [{ rules }, { graphql: {} }],
    after: [{ graphql: {} }, { graphql: { name: "after" } }, { rules }],
    tightened: [{ graphql: {}, rules: { read: true } }, { rules: { ...rules, read: null } }],
  };
  for (const [table, steps] of Object.entries(orders)) {
    await reql(`r.tableCreate("${table}").do(_ => r.table("${table}").insert({id: 1, author: "bob", diagnosis: "x"}))`);
    let result;
    for (const step of steps) result = await configure(table, step);
    assert.match(result.warnings[0], /GraphQL leaves out/, table);

    const type = table[0].toUpperCase() + table.slice(1);
    assert.deepEqual(await fieldsOf(type, ann), ["id", "_doc"], table);
    await configure(table, { graphql: { fields: { author: "String" } } });
    assert.deepEqual(await fieldsOf(type, ann), ["author", "id", "_doc"], table);
  }
});

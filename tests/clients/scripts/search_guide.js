"use strict";
// Runs the queries of the search guide as they are written, and prints their results as lines of JSON. Then checks
// what the guide describes without a command. Arguments: the driver's package, and the page's shell commands.
const assert = require("node:assert/strict");

const DRIVERS = {
  rethinkdb: () => require("rethinkdb"),
  "rethinkdb-ts": () => require("rethinkdb-ts").r,
  rethinkdbdash: () => require("rethinkdbdash")({ pool: false }),
};
const [driver, commands] = process.argv.slice(2);
const r = DRIVERS[driver]();

/** The rows of a result. Drivers differ in whether they return a cursor or an array. */
async function rows(query, connection) {
  const result = await query.run(connection);
  return [result.toArray ? await result.toArray() : result].flat();
}

async function examples(connection) {
  for (const [, table, source] of commands.matchAll(/^photondb (?:table create test\.(\w+)|query '([^']+)')/gm)) {
    if (table) {
      await r.tableCreate(table).run(connection);
    } else {
      const query = new Function("r", `return ${source}`)(r);
      for (const row of await rows(query, connection)) console.log(JSON.stringify(row));
    }
  }
}

async function changes(connection) {
  const films = r.table("films");
  const desert = films.getAll("desert", { index: "words" });
  const feed = await desert.changes().run(connection);
  for (const [write, years] of [
    [films.insert({ id: 5, title: "Dune", plot: "A desert planet.", year: 1984 }), [undefined, 1984]],
    [desert.filter({ title: "Dune" }).update({ year: 2021 }), [1984, 2021]],
    [films.get(5).update({ plot: "A dry planet." }), [2021, undefined]],
    [desert.delete(), [1984, undefined]],
  ]) {
    await write.run(connection);
    const change = await feed.next();
    assert.deepEqual([change.old_val?.year, change.new_val?.year], years);
  }
  await feed.close();
}

async function vectors(connection) {
  const expect = async (query, expected) => assert.deepEqual(await rows(query, connection), expected);
  const binary = (...numbers) => Buffer.from(new Float32Array(numbers).buffer);
  const colors = r.table("colors");
  const nearest = (query) => colors.getNearest(query, { index: "look", maxResults: 1 });
  await colors.insert([{ id: "lime", rgb: binary(0, 255, 0) }, { id: "short", rgb: [0, 250] }]).run(connection);
  await expect(nearest([0, 250, 0])("doc")("id"), ["lime"]);
  await expect(nearest(binary(0, 250, 0))("dist"), [5]);
  await expect(nearest({ vector: binary(0, 250, 0) })("dist"), [5]);
  await expect(nearest({ vector: [0, 250, 0], where: { id: "red" } })("doc")("id"), ["red"]);
  await expect(colors.getAll("lime", "short")("id"), ["lime"]);
  await expect(r.distance([1, 0], [0, 2], { unit: "cosine" }), [1]);
  await expect(r.distance([1, 2], [3, 4], { unit: "dot" }), [-11]);
}

async function main() {
  const connection = await r.connect({ host: "127.0.0.1", port: Number(process.env.PHOTONDB_PORT) });
  await examples(connection);
  await changes(connection);
  await vectors(connection);
  await connection.close();
}

main();

"use strict";
// Runs the examples of the ReQL reference. Prints each difference from the pages, and then the number of examples.
// Argument: the file with the examples.
const { readFileSync } = require("node:fs");
const { isDeepStrictEqual } = require("node:util");
const r = require("rethinkdb");

const { setup, sections } = JSON.parse(readFileSync(process.argv[2], "utf8"));
/** The pages show values as the server sends them. */
const RAW = { timeFormat: "raw", groupFormat: "raw", binaryFormat: "raw" };
const ERROR = "Error: ";

const evaluate = (source, conn) => new Function("r", "conn", `return ${source}`)(r, conn);
const run = (source, conn) => (source.includes(".run(") ? evaluate(source, conn) : evaluate(source).run(conn, RAW));

/** Returns the value in a comment, or undefined if it only describes one. */
function valueOf(comment) {
  try {
    return JSON.parse(comment);
  } catch {
    return undefined;
  }
}

/** Returns what happened if it differs from the comment. */
async function difference({ javascript, comment }, conn) {
  try {
    if (comment === null) return void evaluate(javascript).build();
    const expected = valueOf(comment);
    const result = await run(javascript, conn);
    if (expected === undefined && !comment.startsWith(ERROR)) {
      if (!Array.isArray(result)) await result?.close?.();
      return undefined;
    }
    // The driver refuses `toArray` for changefeeds, and adds methods to arrays.
    const rows = [];
    if (result?.eachAsync) await result.eachAsync((row) => void rows.push(row));
    const text = JSON.stringify(result?.eachAsync ? rows : result);
    return isDeepStrictEqual(JSON.parse(text), expected) ? undefined : text;
  } catch (error) {
    const found = ERROR + (error.msg ?? error.message).split("\n")[0];
    return found === comment ? undefined : found;
  }
}

async function createTables(conn) {
  await r.dbList().difference(["rethinkdb"]).forEach((name) => r.dbDrop(name)).run(conn);
  await r.db("rethinkdb").table("users").filter(r.row("id").ne("admin")).delete().run(conn);
  await r.dbCreate("test").run(conn);
  for (const { javascript } of setup) await run(javascript, conn);
}

async function main() {
  const conn = await r.connect({ host: "127.0.0.1", port: Number(process.env.PHOTONDB_PORT) });
  let [count, isFresh] = [0, false];
  for (const { examples, writes } of sections) {
    if (!isFresh) await createTables(conn);
    for (const example of examples) {
      const found = await difference(example, conn);
      if (found !== undefined) console.log(`${example.javascript}\n  page:   ${example.comment}\n  driver: ${found}`);
      count += 1;
    }
    isFresh = !writes;
  }
  console.log(String(count));
  await conn.close();
}

main();

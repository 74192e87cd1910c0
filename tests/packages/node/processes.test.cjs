const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { mkdtempSync, readFileSync, writeFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { test } = require("node:test");
const { Worker } = require("node:worker_threads");

const { open } = require("photondb");
const r = require("rethinkdb");

/** A new directory with a table. */
function prepare() {
  const directory = mkdtempSync("data-");
  const db = open(directory);
  db.runSync("r.tableCreate('t')");
  db.close();
  return directory;
}

/** The text of a script that calls a function with the database and the driver. */
const script = (directory, work) => `(${work})(require("photondb").open("${directory}"), require("rethinkdb"))`;

function start(context, program, words) {
  const child = spawn(program, words, { stdio: ["ignore", "pipe", "inherit"] });
  context.after(() => child.kill());
  return child;
}

test("a second process is refused, and a killed one loses nothing acknowledged", async (context) => {
  const directory = prepare();
  const write = async (db) => {
    for (let id = 0; ; id++) {
      await db.run("id => r.table('t').insert({id: id})", id);
      db.tree().set("/last", id);
      console.log(String(id));
    }
  };
  const child = start(context, process.execPath, ["--eval", script(directory, write)]);
  let last;
  for await (const line of createInterface(child.stdout)) {
    last = Number(line);
    if (last !== 50) continue;
    assert.throws(() => open(directory, { lockTimeout: 0 }), { code: "Locked", message: RegExp(`process ${child.pid}`) });
    child.kill("SIGKILL");
  }
  const db = open(directory);
  assert.equal(db.runSync("end => r.table('t').between(0, end).count()", last + 1), last + 1);
  assert.ok(last >= 50 && db.tree().get("/last") >= last);
  db.close();
});

const ENDINGS = {
  "idle connections and unread feeds": async (db, r) => {
    globalThis.kept = [db.listen(), db.tree().watch(), await db.run("r.table('t').changes()")];
    await (await db.connect(r)).close({ noreplyWait: false });
    process.exitCode = await r.expr(7).run(await db.connect(r));
  },
  "process.exit while feeds wait": async (db, r) => {
    (await r.table("t").changes().run(await db.connect(r))).each(() => {});
    setTimeout(() => process.exit(7), 50).unref();
  },
  "close while feeds wait": async (db) => {
    db.tree().watch().subscribe(() => {});
    const close = () => {
      db.close();
      process.exitCode = 7;
    };
    setTimeout(close, 50).unref();
  },
};
for (const [name, work] of Object.entries(ENDINGS)) {
  test(`the process ends: ${name}`, async (context) => {
    const child = start(context, process.execPath, ["--no-deprecation", "--eval", script(prepare(), work)]);
    assert.deepEqual(await once(child, "exit"), [7, null]);
  });
}

test("workers share the database, and can be terminated while they wait", async () => {
  const directory = prepare();
  const db = open(directory);
  const feed = db.runSync("r.table('t').changes()");
  const work = async (db, r) => {
    db.runSync("r.table('t').changes()").subscribe(() => {});
    await r.table("t").insert({}).run(await db.connect(r));
  };
  const workers = [1, 2].map(() => new Worker(script(directory, work), { eval: true }));
  await Promise.all([feed.next(), feed.next()]);
  await Promise.all(workers.map((worker) => worker.terminate()));
  assert.equal(await db.run("r.table('t').count()"), 2);
  db.close();
});

test("the program serves the same directory, and stops at a signal", async (context) => {
  const words = ["serve", "-d", prepare(), "--driver-port", "0", "--no-http-admin"];
  const server = start(context, "node_modules/.bin/photondb", words);
  const exit = once(server, "exit");
  let tables;
  for await (const line of createInterface(server.stdout)) {
    const port = /driver.* port (\d+)/.exec(line)?.[1];
    if (!port) continue;
    tables = [...(await r.tableList().run(await r.connect({ host: "127.0.0.1", port })))];
    server.kill();
  }
  assert.deepEqual([tables, await exit], [["t"], [0, null]]);
});

test("an encrypted directory needs its key, also while it is open", () => {
  const directory = mkdtempSync("data-");
  const encryptionKeyFile = `${directory}.keys`;
  writeFileSync(encryptionKeyFile, "1f".repeat(32));
  const db = open(directory, { encryptionKeyFile });
  db.runSync("r.tableCreate('planted')");
  assert.throws(() => open(directory), /encryption key/);
  db.close();
  assert.throws(() => open(directory), /encryption key/);
  assert.ok(!readFileSync(`${directory}/data`).includes("planted"));
  const again = open(directory, { encryptionKeyFile });
  assert.deepEqual(again.runSync("r.tableList()"), ["planted"]);
  again.close();
});

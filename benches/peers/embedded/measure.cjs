// Measures one product in the current folder, and prints the times as JSON. `measure.py` does the same in Python.

const assert = require("node:assert/strict");

const Sqlite = require("better-sqlite3");
const photondb = require("photondb");

const REPEATS = 20;

const PRODUCTS = {
  photondb: {
    open: (path) => photondb.open(path),
    create: (db) => db.runSync("r.tableCreate('t', {durability: 'soft'})"),
    use(db) {
      return {
        insert: (row) => db.runSync("row => r.table('t').insert(row)", row),
        get: (key) => db.runSync("id => r.table('t').get(id)", key),
        count: (age) => db.runSync("age => r.table('t').filter(row => row('age').gt(age)).count()", age),
      };
    },
  },
  sqlite: {
    open: (path) => new Sqlite(path).exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; PRAGMA cache_size=-65536"),
    create: (db) => db.exec("CREATE TABLE t (id INTEGER PRIMARY KEY, doc TEXT)"),
    use(db) {
      const insert = db.prepare("INSERT INTO t VALUES (?, ?)");
      const get = db.prepare("SELECT doc FROM t WHERE id = ?").pluck();
      const count = db.prepare("SELECT count(*) FROM t WHERE json_extract(doc, '$.age') > ?").pluck();
      return {
        insert: (row) => insert.run(row.id, JSON.stringify(row)),
        get: (key) => JSON.parse(get.get(key)),
        count: (age) => count.get(age),
      };
    },
  },
};
const product = PRODUCTS[process.argv[2]];

/** The CPU time of all threads and the elapsed time, in microseconds for each call. */
function measure(count, work) {
  const before = process.cpuUsage();
  const began = performance.now();
  for (let number = 0; number < count; number++) work(number);
  const { user, system } = process.cpuUsage(before);
  return [(user + system) / count, ((performance.now() - began) * 1000) / count];
}

/** The median time to open a database, without closing it. */
function opening(path, ask = () => {}) {
  const times = [];
  for (let number = 0; number < REPEATS; number++) {
    let db;
    times.push(measure(1, () => ask((db = product.open(path(number))))));
    db.close();
  }
  return [0, 1].map((clock) => times.map((time) => time[clock]).sort((a, b) => a - b)[REPEATS / 2]);
}

const length = Number(process.argv[3]);
const row = (_, n) => ({ id: n, name: `User ${n}`, email: `user${n}@example.com`, age: n % 80, tags: ["a", "b"] });
const rows = Array.from({ length }, row);
const db = product.open("data");
product.create(db);
const store = product.use(db);
const times = {
  "soft insert": measure(length, (n) => store.insert(rows[n])),
  "read by key": measure(length, (n) => store.get((n * 7919) % length)),
  "first count with a filter": measure(1, store.count),
  "later counts": measure(REPEATS, store.count),
};
assert.deepEqual([store.get(length - 1), store.count(40)], [rows.at(-1), rows.filter(({ age }) => age > 40).length]);
db.close();
times["open this database"] = opening(() => "data");
times["open it and read by key"] = opening(
  () => "data",
  (opened) => product.use(opened).get(0),
);
times["create a database"] = opening((n) => `new-${n}`);
times["open in memory"] = opening(() => ":memory:");
console.log(JSON.stringify(times));

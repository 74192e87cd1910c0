// Measures the processor time of a replica's edits under a live query, with two sizes side by side. It needs the built SDK,
// and the URL of a server on which it may create a database: `node scripts/benchmark.js http://localhost:8080`.

import { createClient } from "@photondb/sdk";
import { createReplica } from "@photondb/sdk/sync";

const SIZES = [2500, 25_000];
const ROUNDS = 21;
const EDITS_PER_ROUND = 1000;
const RATIO_MAX = 1.5;

const [urls] = process.argv.slice(2);
if (!urls) throw new Error("Name the URL of a server.");
const db = `replica_benchmark_${Date.now()}`;
const r = createClient({ urls, db });

/**
 * Returns a function that runs one round, and returns the microseconds of an edit.
 * @param {number} size
 */
async function prepare(size) {
  const name = `tasks${size}`;
  await r.db(db).tableCreate(name).run();
  await r.table(name).insert(Array.from({ length: size }, (_, id) => ({ id, changed: new Date(id) }))).run();
  const local = createReplica(r, { follow: [r.table(name)], writable: true });
  await local.sync.wait();
  await local.sync.pause();

  const tasks = local.table(name);
  const newest = tasks.orderBy(r.desc("changed")).limit(50).live();
  newest.subscribe(() => {});
  local.sync.subscribe(() => {});

  let clock = size;
  return async () => {
    const before = process.cpuUsage();
    for (let edit = 0; edit < EDITS_PER_ROUND; edit++) {
      const id = Math.floor(Math.random() * size);
      await tasks.get(id).update({ changed: new Date(clock++) }).run();
      if (newest.state.data?.[0].id !== id) throw new Error("The live query has missed an edit.");
    }
    const { user, system } = process.cpuUsage(before);
    return (user + system) / EDITS_PER_ROUND;
  };
}

await r.dbCreate(db).run();
try {
  const sides = await Promise.all(SIZES.map(async (size) => ({ run: await prepare(size), times: new Float64Array(ROUNDS) })));
  for (let round = 0; round < ROUNDS; round++) for (const { run, times } of sides) times[round] = await run();

  const [small = NaN, large = NaN] = sides.map(({ times }) => times.sort()[ROUNDS >> 1]);
  console.log(`${SIZES.join(" and ")} rows: ${small.toFixed(0)} and ${large.toFixed(0)} µs for an edit, ratio ${(large / small).toFixed(2)}`);
  if (large > RATIO_MAX * small) process.exitCode = 1;
} finally {
  await r.dbDrop(db).run();
  r.close();
}

// Runs the same random queries in the SDK's replica, in the native one and on the server. Each has a table of its own.
import { runInThisContext } from "node:vm";
import { expect, onTestFinished, test } from "vitest";
import type { PhotonError } from "../src/index.js";
import { createReplica } from "../src/sync.js";
import { decode } from "../src/values.js";
import { RandomQueries } from "./random-queries.js";
import { IS_LONG } from "./servers.js";
import { clientOf, useServer } from "./support.js";

const server = useServer();
const SEED = Number(process.env["PHOTONDB_DIFFERENTIAL_SEED"]);
const SEEDS = SEED ? [SEED] : Array.from({ length: IS_LONG ? 24 : 1 }, (_, at) => at + 4);
const ROUNDS = IS_LONG || SEED ? 6 : 2;
const WRITES_PER_ROUND = 20;
const READS_PER_WRITE = 4;
const LIVE_QUERIES = 25;
/** The outcomes besides a result: an error that the server must have too, and a query that only the SDK declines. */
const FAILED = "failed";
const REFUSED = "refused";

/** Opens a replica with the addon of the package for Node.js. `cargo test -p photondb-sdk` names its file. */
function openNative(shape: string): (operation: string, text?: string, json?: string) => unknown {
  const module = { exports: {} as any };
  process.dlopen(module, process.env["PHOTONDB_ADDON"]!);
  const addon = module.exports;

  const database = addon.call(addon.process(), "memory", "", JSON.stringify({ sync: { urls: server.url, follow: [shape], writable: true } }));
  onTestFinished(() => void addon.call(database, "close", "", ""));
  const atomic = addon.call(database, "options", "", '{"read_mode": "serializable"}');
  return (operation, text = "", json = "") => {
    const reply: string = operation === "write" ? addon.call(atomic, "run", text, json) : addon.call(database, operation, text, json);
    return reply.startsWith("!") ? FAILED : decode(JSON.parse(reply));
  };
}

const outcomeOf = (error: PhotonError) => (error.kind === "ReqlDriverError" ? REFUSED : error.kind ? FAILED : error);

test.each(SEEDS)("replicas answer as the server does, or refuse (seed %i)", async (seed) => {
  const queries = new RandomQueries(seed);
  const sides = ["server", "sdk", "native"];
  const on = (side: string, text: string) => text.replaceAll("TABLE", `${side}${seed}`);
  const setup = queries.setup();
  await Promise.all(sides.map((side) => server.run(...setup.map((text) => on(side, text)))));

  const r = clientOf(server);
  const local = createReplica(r, { follow: [r.table(`sdk${seed}`)], writable: true });
  const native = openNative(`r.table('native${seed}')`);
  const build = (text: string, table: unknown) => runInThisContext(`r => ${text}`)({ ...r, table });
  const inSdk = (text: string) => build(on("sdk", text), local.table);
  const onServer = (text: string, options = {}) => build(text, r.table).run(options).catch(() => FAILED);

  const outcomes = { answered: 0, [FAILED]: 0, [REFUSED]: 0 };
  const compare = async (kind: "run" | "write", text: string) => {
    const found: unknown = await inSdk(text).run().catch(outcomeOf);
    outcomes[found === FAILED || found === REFUSED ? found : "answered"]++;
    // The tables have to stay equal.
    if (kind === "write" && found === REFUSED) return;

    const expected = await onServer(on("server", text), kind === "write" ? { readMode: "serializable" } : {});
    expect(native(kind, on("native", text)), `native: ${text}`).toEqual(expected);
    if (found !== REFUSED) expect(found, `SDK: ${text}`).toEqual(expected);
  };

  const synchronize = async () => {
    await local.sync.resume();
    await local.sync.wait({ timeoutMs: 120_000 });
    await local.sync.pause();
    expect([native("sync_resume"), native("sync_wait", "", "120"), native("sync_pause")]).toEqual([null, null, null]);
    expect([await local.sync.rejected(), native("sync_rejected")]).toEqual([[], []]);

    const all = `r.table('TABLE').orderBy('${queries.primaryKey}')`;
    const [expected, ...written] = await Promise.all(sides.map((side) => server.run(on(side, all))));
    expect(written).toEqual([expected, expected]);
    await compare("run", all);
  };

  await synchronize();
  const watched = Array.from({ length: LIVE_QUERIES }, () => queries.read()).map((text) => ({ text, live: inSdk(text).live() }));
  for (const { live } of watched) live.subscribe(() => {});

  for (let round = 0; round < ROUNDS; round++) {
    for (let step = 0; step < WRITES_PER_ROUND; step++) {
      await compare("write", queries.write());
      for (let read = 0; read < READS_PER_WRITE; read++) await compare("run", queries.read());
    }
    await compare("run", queries.search());
    await synchronize();

    // Changes also come from other clients.
    const foreign = queries.write();
    for (const side of sides) await onServer(on(side, foreign), { readMode: "serializable" });
    await synchronize();
    for (const { text, live } of watched) expect(live.state.data, `live: ${text}`).toEqual(await inSdk(text).run().catch(() => undefined));
  }
  expect(outcomes[FAILED] + outcomes[REFUSED], JSON.stringify(outcomes)).toBeLessThan(outcomes.answered / 4);
});

/** Runs the guide to teams, and then its application on a cluster, through lost messages, a failover and deploys. */

import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { build } from "vite";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import type { Client, PhotonError } from "../src/index.js";
import { BINARY, Cluster, execute, IS_LONG, type Relay, Server } from "./servers.js";
import { clientOf, relayTo, seeded } from "./support.js";

const SEED = Number(process.env["PHOTONDB_TEAMS_SEED"]);
const FIRST_LONG_SEED = Number(process.env["PROPTEST_RNG_SEED"] ?? 1) % 1_000_000;
const SEEDS = SEED ? [SEED] : IS_LONG ? Array.from({ length: 8 }, (_, at) => FIRST_LONG_SEED + at + 1) : [1];
/** So many writes end before, between and after the deploys and the failover. */
const WRITES_PER_PHASE = IS_LONG ? 60 : 12;
const FIRST_TICKETS = 60;

const sources = fileURLToPath(new URL("..", import.meta.url));
const guide = readFileSync(join(sources, "../../docs/guide/teams.md"), "utf8");
const blocksOf = (kind: string) => [...guide.matchAll(new RegExp(`^\`\`\`${kind}\\n([^]*?)^\`\`\``, "gm"))].map((match) => match[1]!);
const soon = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 100 });
const development = new Server();
const app = mkdtempSync(join(tmpdir(), "photondb-teams-"));
let printed: { stdout: string; stderr: string };

/** The changes of the table of tickets: the line of a column, and what takes its place. */
const DEPLOYS = {
  add: ["note", (line: string) => `${line}  { name = "urgent", type = "boolean", nullable = false, default = false },\n`],
  rename: ["title", () => blocksOf("toml")[0]!],
  retype: ["hours", (line: string) => line.replace(/type = "\w+"/, 'type = "text"')],
} as const;

function edit(folder: string, deploy: keyof typeof DEPLOYS): void {
  const [column, change] = DEPLOYS[deploy];
  const path = join(folder, "schema/test/tickets.toml");
  const text = readFileSync(path, "utf8");
  const changed = text.replace(new RegExp(`^ *\\{ name = "${column}", type.*\\n`, "m"), change);
  expect(changed).not.toBe(text);
  writeFileSync(path, changed);
}

/** Runs lines of `photondb` commands in a folder, against a server. */
async function command(server: Server, cwd: string, lines: string): Promise<void> {
  const networks: Record<string, number>[] = await server.run("r.db('rethinkdb').table('server_status')('network')");
  const port = networks.find((network) => server.url.endsWith(`:${network["http_admin_port"]}`))!["reql_port"];
  const env = { ...process.env, PHOTONDB_CONNECT: `127.0.0.1:${port}` };
  for (const line of lines.trim().split("\n")) await execute(BINARY, line.split(" ").slice(1), { cwd, env });
}

/** Returns a folder with the files that the guide pulls. */
async function pull(): Promise<string> {
  const folder = mkdtempSync(join(app, "release-"));
  await command(development, folder, blocksOf("sh")[0]!);
  return folder;
}

beforeAll(async () => {
  const installed = join(app, "node_modules/@photondb/sdk");
  await Promise.all([development.start("--dev-mode"), build({ root: sources, logLevel: "error", build: { outDir: join(installed, "dist") } })]);
  cpSync(join(sources, "package.json"), join(installed, "package.json"));
  writeFileSync(join(app, "desk.sql"), blocksOf("sql").join(""));
  writeFileSync(join(app, "desk.mjs"), blocksOf("js").join("").replace("http://localhost:8080", development.url));
  printed = await execute("node", ["desk.mjs"], { cwd: app, timeout: 200_000 });
});

afterAll(async () => {
  await development.remove();
  rmSync(app, { recursive: true });
});

test("the program of the guide prints what its comments say", () => {
  const comments = [...blocksOf("js").join("").matchAll(/console\.log.*; \/\/ (.*\n)/g)].map((match) => match[1]);
  expect(printed).toEqual({ stdout: comments.join(""), stderr: "" });
});

/** A user with an open page. An old one has the code from before the deploys. */
interface User {
  r: Client;
  relays: Relay[];
  role: string;
  isOld: boolean;
}

/** A write leaves its token in the database, except that a deletion takes its token away. */
interface Write {
  token: string;
  kind: string;
  user: User;
  hours: number | undefined;
  /** Whether the rules and the schema allow it from its start to its end, or never. Undefined if a deploy decides. */
  isAllowed: boolean | undefined;
  error?: PhotonError;
}

/** Subscribes to what a page shows. Returns the paged list, and a function that checks all against fresh queries. */
function openPage({ r, isOld }: User, team: string) {
  const newest = r.table("tickets").between([team, r.minval], [team, r.maxval], { index: "by_time" }).orderBy({ index: r.desc("by_time") });
  const named = newest.merge((row: any) => ({ name: r.table("people").get(row("author"))("name").default(null) }));
  const queries = [r.table("teams"), r.table("tickets").count(), r.table("viewers"), newest.limit(5), r.table("tickets").pluck("id", isOld ? "title" : "subject")];
  const shown = [...queries, r.sql`SELECT id, hours FROM tickets`].map((query) => ({ query, live: query.live() }));
  const pages = named.pages({ size: 12 });
  const failures: unknown[] = [];
  for (const store of [pages, ...shown.map(({ live }) => live)]) {
    onTestFinished(store.subscribe(({ status, error }) => void (status === "failed" && failures.push(error))));
  }

  const sorted = (data: any) => (Array.isArray(data) ? data.toSorted((one, other) => one.id.localeCompare(other.id)) : data);
  const check = async () => {
    expect(failures).toEqual([]);
    for (const { query, live } of shown) {
      await soon(async () => expect({ ...live.state, data: sorted(live.state.data) }).toEqual({ status: "live", data: sorted(await query.run()) }));
    }
    const all: unknown[] = await named.run();
    const loaded = () => (pages.state.hasMore ? all.slice(0, pages.state.data!.length) : all);
    for (; ; pages.loadMore()) {
      await soon(() => expect(pages.state).toEqual({ status: "live", data: loaded(), hasMore: expect.any(Boolean), isLoadingMore: false }));
      if (!pages.state.hasMore) return;
    }
  };
  return { pages, check };
}

/** Starts a write while the network loses its request, or its answer, or nothing. */
async function throughLosses<T>({ relays }: User, below: (limit: number) => number, write: () => Promise<T>): Promise<T> {
  const [loss, delayMs] = [below(8), below(300)];
  const cut = () => relays.forEach((relay) => (relay.cut(), (relay.isDown = false)));
  // The client learns of the cut only after it has sent the request.
  if (loss === 0) cut();
  if (loss === 1 || loss === 2) relays.forEach((relay) => relay.hold());
  const [result] = await Promise.allSettled([write(), loss === 1 || loss === 2 ? pause(delayMs).then(cut) : null]);
  if (result.status === "rejected") throw result.reason;
  return result.value;
}

test.each(SEEDS)("each write is stored once or reported, and open pages stay right (PHOTONDB_TEAMS_SEED=%i)", async (seed) => {
  const cluster = new Cluster();
  onTestFinished(() => cluster.remove());
  const [folder] = await Promise.all([pull(), cluster.start()]);
  const leader = await cluster.leader();
  const survivor = cluster.servers.find((server) => server !== leader)!;
  const apply = () => command(survivor, folder, "photondb schema apply");
  await apply();
  await survivor.request("PATCH", "auth/settings", { guests: true });

  const admin = clientOf(survivor);
  const users = await Promise.all(["admin", "agent", "customer", "customer"].map(async (role, at): Promise<User> => {
    const relays = await Promise.all(cluster.servers.map(relayTo));
    const r = clientOf(leader, { urls: relays.map(({ url }) => url) });
    await r.auth.logInAsGuest();
    await r.table("people").insert({ name: `Person ${at}` }).run();
    return { r, relays, role, isOld: at % 2 === 0 };
  }));
  const uids = users.map(({ r }) => r.auth.user!.uid);
  const team: string = await users[0]!.r.call("create_team", { name: "Acme" }).run();
  const foreign = (await admin.table("teams").insert({ name: "Others" }).run()).generated_keys![0];
  await admin.table("teams").get(team).update({ tickets_max: 100_000 }).run();
  await admin.table("members").insert(users.map(({ role }, at) => ({ team, role, person: uids[at] })).slice(1)).run();
  const first = Array.from({ length: FIRST_TICKETS }, (_, at) => ({ id: crypto.randomUUID(), team, author: uids[at % 4], title: `<first ${at}>`, hours: at }));
  await admin.table("tickets").insert(first).run();
  const shared = first.slice(0, 4);
  const unused = first.slice(4);

  const pages = users.map((user) => openPage(user, team));
  const presences = users.map(({ r }, at) => r.table("viewers").present({ ticket: shared[at]!.id }));
  const writes: Write[] = [];
  const deploys = new Map<string, "running" | "done">();
  let isOver = false;

  const work = async (user: User, at: number) => {
    const { r, isOld, role } = user;
    const below = seeded(seed * 1000 + at + 1);
    const tickets = r.table("tickets");
    const text = isOld ? "title" : "subject";
    for (let number = 0; !isOver; number++) {
      let token = `<${at} ${number}>`;
      let kind = ["insert", "insert", "insert", "append", "append", "call", "intrude", "retitle", "delete"][below(9)]!;
      const target = (kind === "retitle" || kind === "delete") && role !== "customer" ? unused.pop() : undefined;
      if (!target && (kind === "retitle" || kind === "delete")) kind = "insert";
      if (kind === "delete") token = target!.title;
      const hours = kind === "insert" && role !== "customer" && below(2) === 0 ? number : undefined;
      const query = {
        insert: () => tickets.insert({ team, [text]: token, ...(isOld ? {} : { urgent: true }), ...(hours === undefined ? {} : { hours: isOld ? hours : String(hours) }) }),
        append: () => tickets.get(shared[at]!.id).update((row: any) => ({ note: row("note").default("").add(token) })),
        call: () => r.call("create_team", { name: token }),
        intrude: () => tickets.insert({ team: foreign, [text]: token }),
        retitle: () => tickets.get(target!.id).update({ [text]: token }),
        delete: () => tickets.get(target!.id).delete(),
      }[kind]!();

      const isAllowed = () => {
        if (kind !== "insert" && kind !== "retitle") return kind !== "intrude" && (kind !== "append" || role !== "customer");
        const deciding = ["rename", ...(hours === undefined ? [] : ["retype"]), ...(isOld || kind === "retitle" ? [] : ["add"])].map((deploy) => deploys.get(deploy));
        return deciding.includes("running") ? undefined : deciding.every((state) => (state === "done") !== isOld);
      };
      const write: Write = { token, kind, user, hours, isAllowed: isAllowed() };
      await throughLosses(user, below, () => query.run()).catch((error) => (write.error = error));
      if (write.isAllowed !== isAllowed()) write.isAllowed = undefined;
      writes.push(write);
      if (below(8) === 0) pages[at]!.pages.loadMore();
      await pause(below(200));
    }
  };
  const phase = () => expect.poll(() => writes.length).toBeGreaterThanOrEqual(writes.length + WRITES_PER_PHASE);
  const workers = Promise.all(users.map(work));
  onTestFinished(() => void (isOver = true));

  const below = seeded(seed);
  const waiting = Object.keys(DEPLOYS) as (keyof typeof DEPLOYS)[];
  const [failoverAt, isDuringDeploy] = [below(waiting.length), seed % 2 === 0];
  for (let at = 0; waiting.length > 0; at++) {
    await phase();
    if (at === failoverAt && !isDuringDeploy) await leader.kill().then(phase);
    const deploy = waiting.splice(below(waiting.length), 1)[0]!;
    edit(folder, deploy);
    deploys.set(deploy, "running");
    // A deploy that loses its leader may fail, and is then run again.
    if (at === failoverAt && isDuringDeploy) await Promise.all([soon(apply), pause(below(1000)).then(() => leader.kill())]);
    else await apply();
    deploys.set(deploy, "done");
  }
  await phase();
  isOver = true;
  await workers;

  const rows: any[] = await admin.table("tickets").run();
  const teams: any[] = await admin.table("teams").run();
  const stored = [...rows.flatMap(({ subject, note }) => [subject, note]), ...teams.map(({ name }) => name)].join("");
  const wrong = writes.flatMap(({ token, kind, user, isAllowed, error }) => {
    const found = stored.split(token).length - 1;
    const times = kind === "delete" ? 1 - found : found;
    const isRight = error?.kind === "OutcomeUnknown" ? times <= Number(isAllowed ?? true) : times === Number(!error) && isAllowed !== Boolean(error);
    return isRight ? [] : [{ token, kind, role: user.role, isOld: user.isOld, isAllowed, times, error: error && `${error.kind}: ${error.message}` }];
  });
  expect(wrong).toEqual([]);
  expect(new Set(writes.map(({ user, error }) => [user.isOld, !error].join())).size).toBe(4);
  expect(rows.filter((row) => "title" in row || typeof row.urgent !== "boolean")).toEqual([]);
  const given = new Map([...first.map(({ title, hours }) => [title, hours] as const), ...writes.filter(({ kind }) => kind === "insert").map(({ token, hours }) => [token, hours] as const)]);
  expect(rows.filter(({ subject, hours }) => given.has(subject) && (hours ?? undefined) !== given.get(subject)?.toString())).toEqual([]);
  expect(teams.find(({ id }) => id === team).tickets).toBe(rows.length);
  expect(await admin.table("members").count().run()).toBe(teams.length - 2 + users.length);

  await soon(async () => {
    expect(presences.map(({ state }) => state)).toEqual(users.map(() => ({ status: "present" })));
    expect(await admin.table("viewers")("person").distinct().run()).toEqual(uids.toSorted());
  });
  await Promise.all(pages.map(({ check }) => check()));
  expect(pages[2]!.pages.state.data!.filter((row: any) => "note" in row || row.author !== uids[2])).toEqual([]);
});

test("the deploy of the guide renames the column", async () => {
  const folder = await pull();
  edit(folder, "rename");
  await command(development, folder, blocksOf("sh")[1]!);
  expect(await development.run("r.table('tickets').orderBy('opened')('subject')")).toEqual(["No sound", "No picture", "No power"]);
});

/** Files as their guide describes them: over HTTP, in the SDK, and under rules. */

import { createHash, randomBytes, randomUUID } from "node:crypto";
import { type IncomingMessage, request } from "node:http";
import { Upload } from "tus-js-client";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import type { Client, StoredFile } from "../src/index.js";
import { createReplica } from "../src/sync.js";
import { dimensionsOf, png } from "./images.js";
import { bearer, define, restrictedKey, routesOf } from "./routes.js";
import { IS_LONG, Server } from "./servers.js";
import { clientOf, failureOf, relayTo } from "./support.js";

const PART = 256 * 1024;
const QUOTA = 8 << 20;
const PATIENT = { timeoutMs: 120_000 };
const TUS = { "Tus-Resumable": "1.0.0" };
const PHOTO = png(120, 80);
const server = new Server();

type Texts = Record<string, string>;
type Bytes = Buffer<ArrayBuffer>;
const hashOf = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");
const bytesOf = async (from: Response | Blob) => Buffer.from(await from.arrayBuffer());
const statusOf = async (url: string) => (await fetch(url, { method: "HEAD" })).status;
const literal = (value: unknown) => JSON.stringify(value);

/** The requests of one login. */
function userOf(headers: Texts = {}) {
  const routes = routesOf(server, headers);
  const get = ({ id }: { id: string }, query = "", others: Texts = {}, method = "GET") => fetch(`${server.url}/api/files/${id}${query}`, { method, headers: { ...headers, ...others } });
  const post = (body: Bytes | string, query: Texts = {}, others: Texts = {}) =>
    fetch(`${server.url}/api/files?${new URLSearchParams({ name: "a.bin", ...query })}`, { method: "POST", body: Buffer.from(body), headers: { ...headers, ...others } });
  const upload = async (...given: Parameters<typeof post>): Promise<StoredFile> => {
    const response = await post(...given);
    expect(response.status, await response.clone().text()).toBe(201);
    return response.json();
  };
  /** Returns the error of a query or of its write. */
  const errorOf = async (query: string): Promise<string | undefined> => {
    const { body } = await routes.reql(query);
    return body.error?.message ?? body.result?.first_error;
  };
  const insert = (row: object) => errorOf(`r.table('posts').insert(${literal({ id: randomUUID(), ...row })})`);
  return {
    ...routes, headers, get, post, upload, errorOf, insert,
    status: async (file: { id: string }, query = "") => (await get(file, query, {}, "HEAD")).status,
    url: async ({ id }: StoredFile): Promise<string> => server.url + (await routes.send("POST", "files/urls", { ids: [id] })).body.urls[0],
    /** Uploads a file, and writes it into a new row, whose key is the file's id. */
    async publish(body: Bytes | string, column = "doc", query: Texts = {}, row = {}): Promise<StoredFile> {
      const file = await upload(body, query);
      expect(await insert({ id: file.id, [column]: file, ...row })).toBeUndefined();
      return file;
    },
  };
}

const admin = userOf();
let ann: ReturnType<typeof userOf>;
let bob: typeof ann;
const keyOf = async (user: string, scope = "read_write_delete") => server.request<{ id: string; key: string }>("POST", "auth/keys", { user, scope });
const change = ({ id }: StoredFile, fields: object) => server.run(`r.table('posts').get('${id}').update(${literal(fields)})`);
const recordsNamed = (name: string): Promise<{ id: string; size: number }[]> => server.run(`r.db('photondb_files').table('files').filter({name: '${name}'}).coerceTo('array')`);

/** The number of records and parts of a file. */
const remainsOf = (id: string): Promise<number> =>
  server.run(`r.db('photondb_files').table('files').getAll('${id}').count().add(r.db('photondb_files').table('parts').between(['${id}', r.minval], ['${id}', r.maxval]).count())`);

async function guestAt(target: { url: string } = server): Promise<Client> {
  const r = clientOf(target);
  await r.auth.logInAsGuest();
  return r;
}

/** Begins an upload whose body the test sends itself. */
function begin(query: string, headers: Texts) {
  const sending = request(`${server.url}/api/files?${query}`, { method: "POST", headers, agent: false }).on("error", () => {});
  onTestFinished(() => void sending.destroy());
  sending.flushHeaders();
  return { sending, answer: new Promise<IncomingMessage>((resolve) => sending.on("response", resolve)) };
}

beforeAll(async () => {
  await server.start("--restricted-uploads", String(QUOTA >> 20));
  await server.request("PATCH", "auth/settings", { signup: true, guests: true });
  await define(server, `CREATE TABLE posts (id text PRIMARY KEY, author text, public boolean, title text, plain jsonb,
      cover file('1 MB', 'image/*', '32px', '256px'), doc file('16 MB', '32px'), secret file('1 MB'), attachments file('1 MB')[]);
    CREATE TABLE inbox (id text PRIMARY KEY, doc file);
    CREATE FUNCTION submit(id text, doc jsonb) RETURNS void SECURITY DEFINER LANGUAGE sql AS 'INSERT INTO inbox VALUES ($1, $2)';
    GRANT EXECUTE ON FUNCTION submit TO PUBLIC`);
  const rules = "{owner: 'author', read: [{where: `(auth, row) => row('public').default(false)`}], fields: {secret: {read: [{field: 'author', auth: 'uid'}]}}}";
  await server.run(`r.table('posts').config().update({graphql: {}, rules: ${rules}})`);
  [ann, bob] = [userOf(bearer(await restrictedKey(server, "ann"))), userOf(bearer(await restrictedKey(server, "bob")))];
});

afterAll(() => server.remove());

describe("over HTTP", () => {
  test.for([0, 1, PART - 1, PART, PART + 1, IS_LONG ? 7_000_001 : 3_000_001])("a file of %i bytes comes back", async (size) => {
    const bytes = randomBytes(size);
    const file = await ann.upload(bytes);
    expect(file).toEqual({ id: expect.any(String), name: "a.bin", type: expect.any(String), size, sha256: hashOf(bytes) });
    expect((await ann.send("GET", `files/uploads/${file.id}`)).body).toEqual(file);
    expect(await ann.status(file)).toBe(200);

    expect(await ann.insert({ id: file.id, doc: file })).toBeUndefined();
    expect((await ann.reql(`r.table('posts').get('${file.id}')('doc')`)).body.result).toEqual(file);
    expect((await ann.send("DELETE", `files/uploads/${file.id}`)).status).toBe(404);
    const response = await ann.get(file);
    expect([response.headers.get("Content-Length"), hashOf(await bytesOf(response))]).toEqual([String(size), file.sha256]);
  });

  test("a body needs no length, and still keeps the limits", async () => {
    for (const size of [0, PART, PART + 70_000]) {
      const bytes = randomBytes(size);
      const { sending, answer } = begin("name=chunks.bin", { ...ann.headers, "Transfer-Encoding": "chunked" });
      for (let at = 0; at < size; at += 50_000) sending.write(bytes.subarray(at, at + 50_000));
      sending.end();
      const file = JSON.parse((await (await answer).toArray()).join(""));
      expect(file).toMatchObject({ size, sha256: hashOf(bytes) });
      expect(hashOf(await bytesOf(await ann.get(file)))).toBe(file.sha256);
    }

    const { sending, answer } = begin("name=endless.bin&table=posts&column=secret", ann.headers);
    sending.write(randomBytes(5 * PART));
    expect((await answer).statusCode).toBe(413);
    await expect.poll(() => recordsNamed("endless.bin")).toEqual([]);
  });

  test("downloads have ranges and tags, and are not compressed", async () => {
    const bytes = Buffer.from(randomBytes(PART + 50).toString("hex"));
    const size = bytes.length;
    const file = await ann.publish(bytes, "doc", { name: "a.txt" });
    const ranges: [string, number, number][] = [["0-0", 0, 0], [`${PART - 1}-${PART}`, PART - 1, PART], [`5-${2 * PART + 5}`, 5, 2 * PART + 5],
      [`${PART}-`, PART, size - 1], ["-101", size - 101, size - 1], [`${size - 1}-${size + 9}`, size - 1, size - 1]];
    for (const [range, first, last] of ranges) {
      const response = await ann.get(file, "", { Range: `bytes=${range}` });
      expect([response.status, response.headers.get("Content-Range"), hashOf(await bytesOf(response))]).toEqual([206, `bytes ${first}-${last}/${size}`, hashOf(bytes.subarray(first, last + 1))]);
    }
    const beyond = await ann.get(file, "", { Range: `bytes=${size}-` });
    expect([beyond.status, beyond.headers.get("Content-Range")]).toEqual([416, `bytes */${size}`]);

    for (const method of ["GET", "HEAD"]) {
      const response = await ann.get(file, "", { "Accept-Encoding": "gzip, br, zstd, deflate" }, method);
      expect(Object.fromEntries(response.headers)).toMatchObject({ "content-length": String(size), "accept-ranges": "bytes", "cache-control": "private, no-cache", etag: `"${file.sha256}"` });
      expect([response.headers.get("Content-Encoding"), (await bytesOf(response)).length]).toEqual([null, method === "GET" ? size : 0]);
    }
    const known = { "If-None-Match": `"${file.sha256}"` };
    expect([(await ann.get(file, "", known)).status, (await bob.get(file, "", known)).status]).toEqual([304, 404]);
    expect((await ann.get(file, "", { Range: "bytes=0-0", "If-Range": '"another"' }, "HEAD")).status).toBe(200);
  });

  test("nothing runs in a browser", async () => {
    const page = "<html><script>alert(1)</script>";
    const cases: [name: string, content: Bytes | string, stored: RegExp, served: string, disposition: string][] = [
      ["a.html", page, /^text\/html$/, "text/html", "attachment"], ["a.svg", "<svg/>", /^image\/svg\+xml$/, "image/svg+xml", "attachment"],
      ["a.js", "alert(1)", /javascript$/, "application/octet-stream", "attachment"], ["a.css", "a {}", /^text\/css$/, "application/octet-stream", "attachment"],
      ["a.pdf", "%PDF-1.7", /^application\/pdf$/, "application/pdf", "attachment"], ["a.png", page, /^application\/octet-stream$/, "application/octet-stream", "attachment"],
      ["a.jpg", PHOTO, /^image\/png$/, "image/png", "inline"], ["a.txt", page, /^text\/plain$/, "text/plain; charset=utf-8", "inline"],
    ];
    for (const [name, content, stored, served, disposition] of cases) {
      const file = await ann.upload(content, { name });
      expect.soft(file.type, name).toMatch(stored);
      expect.soft(Object.fromEntries((await ann.get(file)).headers), name).toMatchObject({ "content-type": served, "x-content-type-options": "nosniff",
        "content-disposition": expect.stringMatching(`^${disposition};`), "content-security-policy": expect.stringMatching(/default-src 'none'.*sandbox$/) });
      expect.soft((await ann.get(file, "?download")).headers.get("Content-Disposition"), name).toMatch(/^attachment;/);
    }
  });

  test("a name is only text", async () => {
    for (const name of ['../a"; b=\\.txt', "Grüße 写真 🙂.txt", "%41+&'.txt", "n".repeat(1024)]) {
      const file = await ann.upload("x", { name });
      const [, encoded] = /^\w+; filename="[\w .~-]+"; filename\*=UTF-8''([\w%.~-]+)$/.exec((await ann.get(file)).headers.get("Content-Disposition")!)!;
      expect([file.name, decodeURIComponent(encoded!)]).toEqual([name, name]);
    }
    for (const name of ["", "a\r\nb: c", "a\0", "é".repeat(513)]) expect((await ann.post("x", { name })).status, name).toBe(400);
  });

  test("a refusal does not wait for the body", async () => {
    const refusals = [["a.png&table=posts&column=cover", 2 << 20, 413], ["a.txt&table=posts&column=cover", 10, 415], ["a.bin", 17 << 20, 413],
      ["a.bin&table=inbox&column=doc", 10, 403], ["a.bin&table=posts&column=plain", 10, 403]] as const;
    for (const [query, length, status] of refusals) {
      expect.soft((await begin(`name=${query}`, { ...ann.headers, "Content-Length": String(length) }).answer).statusCode, query).toBe(status);
    }
  });

  test("a column refuses a file that was uploaded for another", async () => {
    expect(await ann.insert({ cover: await ann.upload("text", { name: "a.txt" }) })).toContain("text/plain");
    expect(await ann.insert({ cover: await ann.upload("<html>", { name: "a.png" }) })).toContain("application/octet-stream");
    const large = await ann.upload(randomBytes((1 << 20) + 1));
    expect(await ann.insert({ attachments: [large] })).toContain("bytes");
    expect(await ann.insert({ doc: large })).toBeUndefined();
  });

  test("a broken upload leaves nothing", async () => {
    const { sending } = begin("name=broken.bin", { ...ann.headers, "Content-Length": String(4 * PART) });
    sending.write(randomBytes(2 * PART + 9));
    await expect.poll(() => recordsNamed("broken.bin")).toMatchObject([{ size: 2 * PART }]);
    const { id } = (await recordsNamed("broken.bin"))[0]!;
    expect([await remainsOf(id), await ann.status({ id })]).toEqual([3, 404]);
    sending.destroy();
    await expect.poll(() => remainsOf(id), { interval: 100 }).toBe(0);
  });

  test("one user cannot take the room for all uploads", async () => {
    const guest = userOf(bearer((await (await guestAt()).auth.accessToken())!));
    const open = Array.from({ length: 64 }, () => begin("name=slow.bin", { ...guest.headers, "Content-Length": "10" }).sending);
    await expect.poll(async () => (await recordsNamed("slow.bin")).length, { timeout: 60_000 }).toBe(64);
    expect([(await guest.post("x")).status, (await bob.post("x")).status]).toEqual([503, 201]);

    open[0]!.destroy();
    await expect.poll(async () => (await guest.post("x")).status).toBe(201);
  });

  test("the quota counts the files that are in no row", async () => {
    const guest = userOf(bearer((await (await guestAt()).auth.accessToken())!));
    const announce = (length: number) => guest.post("", {}, { ...TUS, "Upload-Length": String(length) });
    expect((await announce(QUOTA + 1)).status).toBe(413);
    const reserved = (await announce(QUOTA - 10)).headers.get("Location")!;
    const file = await guest.upload("ten bytes.");
    expect([(await guest.post("x")).status, (await bob.post("x")).status]).toEqual([413, 201]);

    expect(await guest.insert({ doc: file })).toBeUndefined();
    expect([(await guest.post("ten bytes.")).status, (await guest.post("x")).status]).toEqual([201, 413]);
    expect((await guest.send("DELETE", reserved.replace("/api/", ""))).status).toBe(204);
    expect((await guest.post("x")).status).toBe(201);
  });

  test("images have the thumbnails that their column declares", async () => {
    const file = await ann.publish(PHOTO, "cover", { name: "a.png" });
    for (const [pixels, dimensions] of [[32, [32, 21]], [32, [32, 21]], [256, [120, 80]]] as const) {
      const response = await ann.get(file, `?thumbnail=${pixels}`);
      expect([response.status, response.headers.get("Content-Type"), response.headers.get("ETag")]).toEqual([200, expect.stringMatching(/^image\//), `"${file.sha256}-${pixels}"`]);
      expect(dimensionsOf(await bytesOf(response))).toEqual(dimensions);
    }
    const unnamed = await ann.publish(PHOTO, "cover", { name: "scan", table: "posts", column: "cover" });
    const { headers } = await ann.get(unnamed, "?thumbnail=32");
    expect(headers.get("Content-Disposition")).toContain(`"scan-32.${headers.get("Content-Type")!.replace("image/", "")}"`);
    for (const pixels of ["33", "0", "-32", "x"]) expect(await ann.status(file, `?thumbnail=${pixels}`), pixels).toBe(400);
    expect([await bob.status(file, "?thumbnail=32"), await bob.status(file, "?thumbnail=33")]).toEqual([404, 404]);

    for (const [name, content] of [["a.txt", "text"], ["a.svg", "<svg/>"], ["damaged.png", PHOTO.subarray(0, 60)]] as const) {
      const other = await ann.publish(content, "doc", { name });
      expect([await ann.status(other, "?thumbnail=32"), await ann.status(other, "?thumbnail=32"), await ann.status(other)], name).toEqual([415, 415, 200]);
    }
  });

  test("the official client of tus resumes an upload", async () => {
    const bytes = randomBytes(3 * PART);
    const options = { endpoint: `${server.url}/api/files`, headers: ann.headers, chunkSize: 300_000, retryDelays: null, metadata: { filename: "füße.txt", filetype: "text/csv", table: "posts", column: "doc" } };
    const uploadUrl = await new Promise<string>((resolve, onError) => {
      const first: Upload = new Upload(bytes, { ...options, onError, onChunkComplete: () => void first.abort().then(() => resolve(first.url!)) });
      first.start();
    });
    const paused = await fetch(uploadUrl, { headers: ann.headers });
    expect([paused.headers.get("Upload-Offset"), await paused.json()]).toEqual(["300000", null]);
    for (const method of ["HEAD", "DELETE"]) expect((await fetch(uploadUrl, { method, headers: bob.headers })).status).toBe(404);

    const offsets: number[] = [];
    await new Promise((onSuccess, onError) => new Upload(bytes, { ...options, uploadUrl, onSuccess, onError, onChunkComplete: (_, offset) => void offsets.push(offset) }).start());
    const file = await (await fetch(uploadUrl, { headers: ann.headers })).json();
    expect([offsets, file]).toMatchObject([[600_000, bytes.length], { name: "füße.txt", type: "text/csv", sha256: hashOf(bytes) }]);
    expect(hashOf(await bytesOf(await ann.get(file)))).toBe(file.sha256);
    await Upload.terminate(uploadUrl, options);
    expect(await ann.status(file)).toBe(404);
  });
});

describe("under rules", () => {
  const WRITERS: Record<string, (user: typeof ann, id: string, file: object) => Promise<unknown>> = {
    ReQL: (user, id, doc) => user.insert({ id, doc }),
    "a list": (user, id, file) => user.insert({ id, attachments: [file] }),
    "an update": (user, id, doc) => user.insert({ id }).then(() => user.errorOf(`r.table('posts').get('${id}').update(${literal({ doc })})`)),
    SQL: (user, id, file) => user.sql(`INSERT INTO posts (id, doc) VALUES ('${id}', '${literal(file)}')`),
    GraphQL: (user, id, doc) => user.graphql("mutation($id: String!, $doc: JSON) {insertPosts(rows: {id: $id, doc: $doc}) {count}}", { id, doc }),
    documents: (user, id, doc) => user.send("POST", "tables/posts/documents", { id, doc }),
    "SECURITY DEFINER": (user, id, doc) => user.reql(`r.call('submit', ${literal({ id, doc })})`),
  };

  test.for(Object.keys(WRITERS))("%s accepts only a true file that the user has uploaded or may read", async (name) => {
    const isWritten = async (user: typeof ann, file: object): Promise<boolean> => {
      const id = randomUUID();
      await WRITERS[name]!(user, id, file);
      return server.run(`r.table('posts').getAll('${id}').union(r.table('inbox').getAll('${id}')).contains(row => row.hasFields('doc').or(row.hasFields('attachments')))`);
    };
    const file = await ann.upload("for ann");
    for (const forged of [{ size: 1 }, { name: "b.bin" }, { type: "image/png" }, { sha256: "0".repeat(64) }, { id: randomUUID() }, { further: 1 }]) {
      expect.soft(await isWritten(ann, { ...file, ...forged }), literal(forged)).toBe(false);
    }
    expect([await isWritten(bob, file), await bob.status(file)]).toEqual([false, 404]);
    expect(await isWritten(ann, file)).toBe(true);
    expect((await ann.send("GET", `files/uploads/${file.id}`)).status).toBe(404);

    // The function writes to a closed table, and copies a claimed file with the rights of its owner.
    const isDefiner = name === "SECURITY DEFINER";
    expect([await ann.status(file), await admin.status(file)]).toEqual([isDefiner ? 404 : 200, 200]);
    expect([await isWritten(bob, file), await bob.status(file)]).toEqual([isDefiner, 404]);
    expect(await isWritten(bob, await ann.publish("for all", "doc", {}, { public: true }))).toBe(true);
  });

  test("a file is as visible as its row and its field", async () => {
    const guest = userOf(bearer((await (await guestAt()).auth.accessToken())!));
    const visitor = userOf(bearer((await keyOf("app")).key));
    const file = await ann.publish("a diary");
    const users = [ann, bob, guest, visitor];
    const urls = await Promise.all(users.map((user) => user.url(file)));
    const expectStatuses = async (...statuses: number[]) =>
      expect(await Promise.all([Promise.all(users.map((user) => user.status(file))), Promise.all(urls.map(statusOf))])).toEqual([statuses, statuses]);

    await expectStatuses(200, 404, 404, 404);
    expect(await (await bob.get(file)).text()).toBe(await (await bob.get({ id: randomUUID() })).text());
    await change(file, { public: true });
    await expectStatuses(200, 200, 200, 200);
    await change(file, { doc: null, secret: file });
    await expectStatuses(200, 404, 404, 404);
    expect(await bob.insert({ doc: file })).toBeDefined();
    await change(file, { author: "bob" });
    await expectStatuses(404, 200, 404, 404);
    await change(file, { secret: null, plain: file });
    await expectStatuses(404, 404, 404, 404);
    expect((await visitor.post("x")).status).toBe(403);
  });

  test("a copy keeps a file, and plain JSON opens none", async () => {
    const file = await ann.publish("shared", "doc", {}, { public: true });
    expect(await bob.insert({ id: "copy", doc: file })).toBeUndefined();
    await server.run(`r.table('posts').get('${file.id}').delete()`);
    expect([await (await bob.get(file)).text(), await ann.status(file), await remainsOf(file.id)]).toEqual(["shared", 404, 2]);
    expect(await ann.insert({ id: "plain", plain: file })).toBeUndefined();
    expect(await ann.errorOf("r.table('posts').get('plain').update(row => ({doc: row('plain')}))")).toBeDefined();
    expect(await ann.status(file)).toBe(404);
  });

  test("a URL opens one file, outlasts a refresh, and ends with its session", async () => {
    const tokens = await server.request("POST", "auth/signup", { guest: true });
    const guest = userOf(bearer(tokens.access_token));
    const [file, other] = [await guest.publish("one"), await guest.publish("two")];
    const url = await guest.url(file);
    expect(await (await fetch(url)).text()).toBe("one");
    expect([await statusOf(url.replace(file.id, other.id)), await statusOf(url.slice(0, -2)), await statusOf(url.replace(/=.*/, "="))]).toEqual([404, 404, 404]);
    expect((await userOf(bearer(new URL(url).searchParams.get("link")!)).reql("1")).status).toBe(401);

    const renewed = await server.request("POST", "auth/token", { grant_type: "refresh_token", refresh_token: tokens.refresh_token });
    expect([await userOf(bearer(renewed.access_token)).url(file), await statusOf(url)]).toEqual([url, 200]);
    await server.request("POST", "auth/logout", { refresh_token: renewed.refresh_token });
    expect([await statusOf(url), await userOf(bearer(renewed.access_token)).status(file)]).toEqual([404, 401]);
  });

  test("a URL ends with its key or its password", async () => {
    const file = await ann.publish("public", "doc", {}, { public: true });
    const { id, key } = await keyOf("bob");
    await define(server, "CREATE USER 'cleo' WITH PASSWORD 'a long password' ROLE user");
    const users = [userOf(bearer(key)), userOf({ Authorization: `Basic ${btoa("cleo:a long password")}` })];
    const urls = await Promise.all(users.map((user) => user.url(file)));
    expect(await Promise.all(urls.map(statusOf))).toEqual([200, 200]);

    await server.request("DELETE", `auth/keys/${id}`);
    await server.run("r.db('rethinkdb').table('users').get('cleo').update({password: 'another long password'})");
    expect(await Promise.all(urls.map(statusOf))).toEqual([404, 404]);
    expect(await Promise.all(users.map((user) => user.status(file)))).toEqual([401, 401]);
  });

  test("a read-only key only downloads", async () => {
    const reader = userOf(bearer((await keyOf("ann", "readonly")).key));
    const [file, unclaimed] = [await ann.publish(PHOTO, "cover", { name: "a.png" }), await ann.upload("x")];
    expect([await reader.status(file), await reader.status(file, "?thumbnail=32"), await statusOf(await reader.url(file))]).toEqual([200, 200, 200]);
    expect((await reader.post("x")).status).toBe(403);
    expect.soft((await reader.send("DELETE", `files/uploads/${unclaimed.id}`)).status).toBeOneOf([403, 404]);
    const begun = (await ann.post("", {}, { ...TUS, "Upload-Length": "1" })).headers.get("Location");
    const headers = { ...reader.headers, ...TUS, "Upload-Offset": "0", "Content-Type": "application/offset+octet-stream" };
    expect((await fetch(server.url + begun, { method: "PATCH", headers, body: "x" })).status).toBeOneOf([403, 404]);
    expect(await ann.status(unclaimed)).toBe(200);
  });

  test("grants open neither the stored bytes nor the file of a known object", async () => {
    const file = await ann.publish("private");
    await server.run("r.db('rethinkdb').table('users').insert({id: 'dev', password: 'a long password'})", "r.dbCreate('own')",
      "r.db('own').grant('dev', {read: true, write: true, config: true})", "r.grant('dev', {read: true, write: true})", "r.db('test').grant('dev', {read: false, write: false})");
    const dev = userOf({ Authorization: `Basic ${btoa("dev:a long password")}` });
    for (const query of ["table('parts').count()", "table('files').count()", "table('settings').count()", `table('files').get('${file.id}').delete()`]) {
      for (const user of [dev, ann]) expect.soft(await user.errorOf(`r.db('photondb_files').${query}`), query).toMatch(/permission|rules/);
    }

    const notes = "r.db('own').table('notes')";
    expect(await dev.errorOf("r.db('own').tableCreate('notes', {columns: [{name: 'doc', type: 'jsonb'}]})")).toBeUndefined();
    expect(await dev.errorOf(`${notes}.insert(${literal({ id: 1, doc: file, loose: [file] })})`)).toBeUndefined();
    for (const column of ["{name: 'doc', type: 'file'}", "{name: 'loose', type: 'file[]'}", `{name: 'fresh', type: 'file', default: ${literal(file)}}`]) {
      expect.soft(await dev.errorOf(`${notes}.config().update({columns: [${column}]})`), column).toMatch(/file/);
    }
    expect((await dev.sql(`CREATE TABLE own.drafts (id int PRIMARY KEY, doc jsonb); INSERT INTO own.drafts VALUES (1, '${literal(file)}')`)).status).toBe(200);
    for (const alteration of ["ALTER COLUMN doc TYPE file", "ALTER COLUMN doc TYPE file USING doc || '{}'", `ADD COLUMN fresh file DEFAULT '${literal(file)}'`, "ADD COLUMN copy file GENERATED ALWAYS AS (doc) STORED"]) {
      expect.soft((await dev.sql(`ALTER TABLE own.drafts ${alteration}`)).status, alteration).not.toBe(200);
    }
    expect((await dev.sql("ALTER TABLE own.drafts ADD COLUMN added file")).status).toBe(200);
    expect((await dev.sql("UPDATE own.drafts SET added = doc")).status).not.toBe(200);
    expect(await dev.status(file)).toBe(404);
  });
});

describe("in the SDK", () => {
  test("a file is uploaded with progress, and read by its URL", async () => {
    const r = await guestAt();
    for (const bytes of [PHOTO, png(500, 400)]) {
      const progress: number[] = [];
      const onProgress = (stored: number, total: number) => progress.push(stored / total);
      const cover = await r.files.upload(new File([bytes], "a.png"), { table: "posts", column: "cover", onProgress });
      expect(cover).toMatchObject({ name: "a.png", type: "image/png", sha256: hashOf(bytes) });
      expect(progress).toEqual(bytes === PHOTO ? [1] : [PART / bytes.length, ...progress.slice(1, -1), 1]);

      await r.table("posts").insert({ cover }).run();
      expect(hashOf(await bytesOf(await r.files.download(cover)))).toBe(cover.sha256);
      expect(dimensionsOf(await bytesOf(await r.files.download(cover, { thumbnail: 32 })))[0]).toBe(32);
      const [small, saved] = await Promise.all([r.files.url(cover, { thumbnail: 32 }).then(fetch), r.files.url(cover, { download: true }).then(fetch)]);
      expect([dimensionsOf(await bytesOf(small))[0], saved.headers.get("Content-Disposition")]).toEqual([32, expect.stringMatching(/^attachment/)]);
    }

    const refusal = (size: number, name: string) => failureOf(r.files.upload(new Blob([randomBytes(size)]), { name, table: "posts", column: "cover" }));
    expect([await refusal(2 << 20, "a.png"), await refusal(PART, "a.txt"), await failureOf(r.files.download({ id: randomUUID() }))]).toMatchObject([{ status: 413 }, { status: 415 }, { status: 404 }]);
  });

  test("a refused upload announces that its connection closes", async () => {
    const response = await ann.post(randomBytes(PART), { name: "a.txt", table: "posts", column: "cover" });
    expect([response.status, response.headers.get("Connection")]).toEqual([415, "close"]);
  });

  test("a URL belongs to the current login", async () => {
    const r = clientOf(server);
    await r.auth.signUp("ida@example.com", "a long password");
    const doc = await r.files.upload(new File(["x"], "a.txt"));
    await r.table("posts").insert({ doc }).run();
    const former = await r.files.url(doc);
    await r.auth.logOut();
    await r.auth.logIn("ida@example.com", "a long password");
    expect([await statusOf(former), await statusOf(await r.files.url(doc))]).toEqual([404, 200]);
    await r.auth.logInAsGuest();
    expect(await statusOf(await r.files.url(doc))).toBe(404);
  });

  test("a cancelled upload is removed", async () => {
    const r = await guestAt();
    const controller = new AbortController();
    const uploading = r.files.upload(new File([randomBytes(4 * PART)], "cancelled.bin"), { signal: controller.signal, onProgress: () => controller.abort() });
    expect([(await failureOf(uploading)).name, await recordsNamed("cancelled.bin")]).toEqual(["AbortError", []]);
  });

  test.for([PART, 4 * PART])("an upload of %i bytes continues after a lost connection", async (size) => {
    const relay = await relayTo(server);
    const r = await guestAt(relay);
    const bytes = randomBytes(size);
    const progress: number[] = [];
    const interrupt = () => (relay.cut(), setTimeout(() => (relay.isDown = false), 50));
    if (size === PART) interrupt();
    const onProgress = (stored: number) => progress.push(stored) === 1 && stored < size && setImmediate(interrupt);
    const file = await r.files.upload(new File([bytes], `resumed ${size}`), { onProgress });
    expect([file.sha256, progress]).toEqual([hashOf(bytes), progress.toSorted((a, b) => a - b)]);
    expect(await recordsNamed(file.name)).toHaveLength(1);
  });
});

describe("in a replica", () => {
  async function offlineReplica() {
    const relay = await relayTo(server);
    const r = await guestAt(relay);
    const local = createReplica(r, { follow: [r.table("posts").filter({ author: r.auth.user!.uid })], writable: true });
    onTestFinished(() => local.close());
    await local.sync.wait(PATIENT);
    relay.cut();
    const catchUp = () => ((relay.isDown = false), local.sync.wait(PATIENT));
    return { r, relay, local, posts: local.table("posts"), catchUp };
  }

  test("files are added offline, and uploaded once before their writes", async () => {
    const { r, local, posts, catchUp } = await offlineReplica();
    const bytes = randomBytes(PART + 1);
    const [cover, doc] = [await local.files.add(new File([PHOTO], "offline.png", { type: "image/png" })), await local.files.add(new Blob([bytes], { type: "text/html" }), { name: "a.html" })];
    expect(cover).toMatchObject({ name: "offline.png", type: "image/png", size: PHOTO.length, sha256: "" });
    await posts.insert({ id: "first", cover }).run();
    await posts.insert({ id: "second", attachments: [cover, doc] }).run();
    await posts.get("first").update({ title: "edited" }).run();
    const kept = await fetch(await local.files.url(doc));
    expect([kept.url.split(":")[0], kept.headers.get("Content-Type"), hashOf(await bytesOf(kept))]).toEqual(["blob", "application/octet-stream", hashOf(bytes)]);

    await catchUp();
    expect(await local.sync.rejected()).toEqual([]);
    const rows = await r.table("posts").getAll("first", "second").orderBy("id").run();
    expect(rows).toMatchObject([{ title: "edited", cover: { sha256: hashOf(PHOTO) } }, { attachments: [rows[0].cover, { sha256: hashOf(bytes) }] }]);
    expect([await posts.orderBy("id").run(), (await recordsNamed("offline.png")).length]).toEqual([rows, 1]);

    // A page may still hold the local value.
    expect(await local.files.url(cover)).toBe(await r.files.url(rows[0].cover));
    await posts.get("second").update({ cover }).run();
    await catchUp();
    expect(await r.table("posts").get("second")("cover").run()).toEqual(rows[0].cover);
  });

  test("an upload outlasts the replica's connection", async () => {
    const { r, relay, local, posts, catchUp } = await offlineReplica();
    const original = fetch;
    const pieces: (string | null)[] = [];
    const spy = vi.spyOn(globalThis, "fetch").mockImplementation(async (url, init) => {
      if (init?.method === "PATCH" && pieces.push(new Headers(init.headers).get("Upload-Offset")) === 2) {
        relay.cut();
        await expect.poll(() => local.sync.current?.state).toBe("offline");
        relay.isDown = false;
      }
      return original(url, init);
    });
    onTestFinished(() => spy.mockRestore());
    await posts.insert({ id: "resumed", doc: await local.files.add(new File([randomBytes(2 * PART)], "a.bin")) }).run();
    await catchUp();
    expect([pieces.lastIndexOf("0"), await r.table("posts").get("resumed")("doc")("size").run()]).toEqual([0, 2 * PART]);
  });

  test("a refused file rejects only its write, which can be sent again", async () => {
    const { r, local, posts, catchUp } = await offlineReplica();
    const guest = userOf(bearer((await r.auth.accessToken())!));
    const reserved = (await guest.post("", {}, { ...TUS, "Upload-Length": String(QUOTA - 10) })).headers.get("Location")!;
    await posts.insert({ id: "before" }).run();
    await posts.insert({ id: "over the quota", doc: await local.files.add(new File(["eleven bytes"], "a.txt")) }).run();
    await posts.insert({ id: "no image", cover: await local.files.add(new File(["text"], "a.txt")) }).run();
    await posts.insert({ id: "later" }).run();
    await catchUp();
    const rejected = await local.sync.rejected();
    expect(rejected).toMatchObject([{ kind: "Invalid", message: expect.stringContaining("at most") }, { kind: "Invalid", message: expect.stringContaining("text/plain") }]);
    expect(await posts.orderBy("id").run()).toMatchObject([{ id: "before" }, { id: "later" }]);

    await guest.send("DELETE", reserved.replace("/api/", ""));
    await local.sync.resend(rejected[0]!.id);
    await catchUp();
    expect(await posts.get("over the quota").run()).toMatchObject({ doc: { sha256: hashOf(Buffer.from("eleven bytes")) } });
  });

  test("a file replaces that of another writer as a whole", async () => {
    const { r, local, posts, catchUp } = await offlineReplica();
    await catchUp();
    await posts.insert({ id: "contested", doc: await local.files.add(new File(["old"], "a.txt", { type: "text/plain" })) }).run();
    await catchUp();
    await local.sync.pause();
    await posts.get("contested").update({ doc: await local.files.add(new File(["new"], "a.txt", { type: "text/plain" })) }).run();
    await r.table("posts").get("contested").update({ doc: await r.files.upload(new File(["another"], "b.csv")) }).run();
    await local.sync.resume();
    await catchUp();
    expect(await local.sync.rejected()).toEqual([]);
    expect(await posts.get("contested").run()).toMatchObject({ doc: { name: "a.txt", size: 3, sha256: hashOf(Buffer.from("new")) } });
  });
});

test("an empty column is no file", async () => {
  const { url, download } = clientOf(server).files;
  for (const call of [url, download]) expect((await failureOf(call(null as never))).message).toContain("Expected a file");
});

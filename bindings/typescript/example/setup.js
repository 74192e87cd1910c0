// Creates the tables and their rules, and allows sign-ups, guests and links to the page. It can run again.
import { apiUrl, request } from "@photondb/sdk";

const joined = "r.table('members').getAll(auth('uid'), {index: 'user'})";
const owned = "r.table('lists').getAll(auth('uid'), {index: 'owner'})";

const TABLES = {
  // Users manage their own memberships. Joining a list takes its id, which only its link reveals.
  members: { index: "user", rules: { owner: "user" } },
  // Only the owner changes a list. Members see it while it is shared.
  lists: {
    index: "owner",
    rules: {
      owner: "owner",
      with: { joined: `auth => ${joined}('list')` },
      read: [{ field: "id", auth: "joined", where: "(auth, row) => row('shared')" }],
    },
  },
  // Everybody who sees a list may change its tasks.
  tasks: {
    index: "list",
    columns: [{ name: "photo", type: "file", bytes_max: 10_000_000, types: ["image/jpeg", "image/png", "image/gif", "image/webp"], thumbnails: [96] }],
    rules: {
      with: { lists: `auth => ${joined}.eqJoin('list', r.table('lists'))('right').filter({shared: true}).union(${owned})('id')` },
      read: [{ field: "list", auth: "lists" }],
      insert: true,
      update: true,
      delete: true,
    },
  },
};

/**
 * @param {string} url
 * @param {string | undefined} password The password of `admin`, if it has one.
 * @param {string[]} pages The URLs of the page, to which mails may link.
 */
export async function setUp(url, password, pages = []) {
  const headers = password ? { Authorization: `Basic ${Buffer.from(`admin:${password}`).toString("base64")}` } : undefined;
  /** @param {string} query */
  const run = async (query) => {
    const { result } = await request("POST", apiUrl(url, "query"), { body: { query }, headers });
    if (result?.first_error) throw new Error(result.first_error);
  };
  for (const [name, { index }] of Object.entries(TABLES)) {
    await run(`r.tableList().contains('${name}').or(r.tableCreate('${name}'))`);
    await run(`r.table('${name}').indexList().contains('${index}').or(r.table('${name}').indexCreate('${index}'))`);
    await run(`r.table('${name}').indexWait()`);
  }
  await run(`r.table('tasks').config().update({columns: ${JSON.stringify(TABLES.tasks.columns)}})`);
  for (const [name, { rules }] of Object.entries(TABLES)) {
    await run(`r.table('${name}').config().update({rules: r.literal(${JSON.stringify(rules)})})`);
  }
  const { redirect_urls } = await request("GET", apiUrl(url, "auth/settings"), { headers });
  const settings = { signup: true, guests: true, redirect_urls: [...new Set([...redirect_urls, ...pages])] };
  await request("PATCH", apiUrl(url, "auth/settings"), { body: settings, headers });
}

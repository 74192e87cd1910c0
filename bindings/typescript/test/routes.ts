/** The routes of the HTTP port, without the SDK's repetitions in between. */

import type { Server } from "./servers.js";

export interface Answer {
  status: number;
  body: any;
}

export function routesOf(server: Server, headers: Record<string, string> = {}) {
  const send = async (method: string, path: string, body?: unknown, type = "application/json"): Promise<Answer> => {
    const text = typeof body === "string" ? body : (JSON.stringify(body) ?? null);
    const response = await fetch(`${server.url}/api/${path}`, { method, headers: { "Content-Type": type, ...headers }, body: text });
    const withoutTimes = (name: string, value: unknown) => (/^(time_ms|took|took_ms)$/.test(name) ? undefined : value);
    return { status: response.status, body: JSON.parse((await response.text()) || "null", withoutTimes) };
  };
  return {
    send,
    reql: (query: string, options = {}) => send("POST", "query", { query, options }),
    sql: (sql: string) => send("POST", "sql", { sql }),
    graphql: (query: string, variables = {}) => send("POST", "graphql/test", { query, variables }),
  };
}

/** Runs SQL as `admin`. */
export async function define(server: Server, sql: string): Promise<void> {
  await server.request("POST", "sql", { sql });
}

/** Creates a restricted user, and returns its key. */
export async function restrictedKey(server: Server, user: string): Promise<string> {
  await define(server, `CREATE USER '${user}' WITH PASSWORD 'a long password' ROLE user`);
  return (await server.request("POST", "auth/keys", { user, scope: "read_write_delete" })).key;
}

export const bearer = (key: string) => ({ Authorization: `Bearer ${key}` });

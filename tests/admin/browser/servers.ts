/** Servers that a test starts itself, because it restarts or freezes them, or needs several. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test as base, expect } from "./support";

const PATIENCE_MS = 60_000;
const SECRET = "the secret that all servers of this test know";

async function freePort(): Promise<string> {
  const listener = createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  const { port } = listener.address() as AddressInfo;
  await once(listener.close(), "close");
  return String(port);
}

export class Server {
  #process: ChildProcess | null = null;

  constructor(
    readonly name: string,
    readonly directory: string,
    readonly url: string,
    readonly flags: string[],
  ) {}

  async start(moreFlags: string[] = [], environment: Record<string, string> = {}): Promise<void> {
    const flags = ["serve", "-d", this.directory, "--server-name", this.name, "--audit-log", ...this.flags, ...moreFlags];
    this.#process = spawn(process.env["PHOTONDB_BIN"]!, flags, { stdio: ["ignore", "ignore", "pipe"], env: { ...process.env, ...environment } });
    const started = this.#process;
    let output = "";
    started.stderr?.on("data", (text) => (output += text));

    const hasEnded = (): boolean => started.exitCode !== null;
    const isReady = (): Promise<boolean> => fetch(`${this.url}/health/ready`).then(({ ok }) => ok, () => false);
    await expect.poll(async () => hasEnded() || (await isReady()), { message: `${this.name} starts`, timeout: PATIENCE_MS }).toBe(true);
    expect(hasEnded(), output).toBe(false);
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    const running = this.#process;
    this.#process = null;
    if (running?.kill(signal)) await once(running, "exit");
  }

  freeze(): void {
    this.#process?.kill("SIGSTOP");
  }

  thaw(): void {
    this.#process?.kill("SIGCONT");
  }

  /** Returns the result of a query, or its error. */
  async query(text: string): Promise<unknown> {
    const response = await fetch(`${this.url}/api/query`, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ query: text }) });
    const { result, error } = await response.json();
    return error ?? result;
  }
}

async function createServerIn(folder: string, name: string, flags: string[] = []): Promise<Server> {
  const port = await freePort();
  return new Server(name, join(folder, name), `http://127.0.0.1:${port}`, ["--http-port", port, "--driver-port", await freePort(), ...flags]);
}

/** Gives each test a folder, which is removed afterwards. */
const folderTest = base.extend<{ folder: string }>({
  folder: async ({ browserName }, use) => {
    const folder = mkdtempSync(join(tmpdir(), `photondb-${browserName}-`));
    await use(folder);
    rmSync(folder, { recursive: true });
  },
});

/** A test whose page and requests go to `server`, which it must start. */
export const serverTest = folderTest.extend<{ server: Server }>({
  server: async ({ folder }, use) => {
    const server = await createServerIn(folder, "photon");
    await use(server);
    await server.stop("SIGKILL");
  },
  baseURL: ({ server }, use) => use(server.url),
});

/** A test whose page and requests go to the first of three running servers, which leads. */
export const clusterTest = folderTest.extend<{ cluster: [Server, Server, Server] }>({
  cluster: async ({ folder }, use) => {
    const servers: Server[] = [];
    try {
      let joining: string[] = [];
      for (const name of ["one", "two", "three"]) {
        const port = await freePort();
        // On a busy machine, the usual timeouts would change the leader at random.
        const flags = ["--cluster-port", port, "--cluster-secret", SECRET, "--cluster-timeout-factor=3"];
        const server = await createServerIn(folder, name, flags);
        servers.push(server);
        await server.start(joining);
        if (joining.length === 0) joining = ["--join", `127.0.0.1:${port}`];
      }
      const voters = 'r.db("rethinkdb").table("replication").filter(row => row("votes").and(row("state").ne("copying"))).count()';
      await expect.poll(() => servers[0]!.query(voters), { timeout: PATIENCE_MS }).toBe(3);
      await use(servers as [Server, Server, Server]);
    } finally {
      await Promise.all(servers.map((server) => server.stop("SIGKILL")));
    }
  },
  baseURL: ({ cluster }, use) => use(cluster[0].url),
});

/** Real servers for the tests, and a relay that stands for the network. */

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { apiUrl, request } from "../src/http.js";

export const BINARY = process.env["PHOTONDB_BIN"] ?? "photondb";
export const IS_LONG = process.env["PHOTONDB_LONG"] === "1";
// The servers inherit this. The default limit is too short for a debug build on a busy machine.
process.env["PHOTONDB_RESTRICTED_TIME_MS"] = "120000";
// On an idle machine, the loops of the tests send more queries than the default allows.
process.env["PHOTONDB_RESTRICTED_RATE"] = "100000";
export const execute = promisify(execFile);

/** Resolves with the first group of the first line of a program that matches. */
export function lineOf(child: ChildProcess, pattern: RegExp): Promise<string> {
  let output = "";
  child.stderr?.on("data", (text) => (output += text));
  return new Promise((resolve, reject) => {
    child.on("error", reject).on("close", () => reject(new Error(`The program has ended:\n${output}`)));
    createInterface(child.stdout!).on("line", (line) => {
      const found = pattern.exec(line)?.[1];
      if (found) resolve(found);
    });
  });
}

/** Ends a program, and waits for that. */
export async function end(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill(signal);
  await once(child, "exit");
}

export class Server {
  url = "";
  readonly directory = mkdtempSync(join(tmpdir(), "photondb-sdk-"));
  /** Further variables of its environment. */
  variables: Record<string, string> = {};
  #child: ChildProcess | undefined;
  #flags: string[] = [];

  async start(...flags: string[]): Promise<this> {
    const driverPort = flags.includes("--driver-port") ? [] : ["--driver-port", "0"];
    const child = spawn(BINARY, ["serve", "--directory", this.directory, ...driverPort, "--http-port", "0", "--cache-size", "64", ...flags], { env: { ...process.env, ...this.variables } });
    [this.#child, this.#flags] = [child, flags];
    const abandon = () => child.kill("SIGKILL");
    process.once("exit", abandon);
    child.once("exit", () => process.off("exit", abandon));
    this.url = `http://127.0.0.1:${await lineOf(child, /HTTP connections on port (\d+)/)}`;
    while (!(await fetch(`${this.url}/health/ready`)).ok) await pause(20);
    return this;
  }

  /** Sends a request as `admin`. */
  request<T = any>(method: string, path: string, body?: unknown): Promise<T> {
    return request<T>(method, apiUrl(this.url, path), { body });
  }

  /** Runs ReQL texts as `admin`, and returns the last result. */
  async run(...queries: string[]): Promise<any> {
    let result;
    for (const query of queries) {
      ({ result } = await this.request("POST", "query", { query }));
      if (result?.first_error) throw new Error(result.first_error);
    }
    return result;
  }

  /** The number of open changefeeds. */
  async feeds(): Promise<number> {
    return Number(/^photondb_feeds_open\{door="http"\} (\d+)/m.exec(await (await fetch(`${this.url}/_metrics`)).text())?.[1]);
  }

  async kill(): Promise<void> {
    if (this.#child) await end(this.#child, "SIGKILL");
  }

  /** Kills the server, and starts it with the same flags. Its `url` changes. */
  async restart(): Promise<this> {
    await this.kill();
    return this.start(...this.#flags);
  }

  async remove(): Promise<void> {
    await this.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

async function freeUdpPort(): Promise<string> {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const { port } = socket.address();
  socket.close();
  return String(port);
}

/** Three servers. */
export class Cluster {
  readonly servers = [new Server(), new Server(), new Server()];

  async start(): Promise<this> {
    let first: string | undefined;
    for (const [number, server] of this.servers.entries()) {
      const port = await freeUdpPort();
      const joining = first ? ["--join", `127.0.0.1:${first}`] : [];
      await server.start("-n", `s${number}`, "--cluster-port", port, "--cluster-secret", "a secret for the servers of a test only", ...joining);
      first ??= port;
    }
    await this.leader();
    return this;
  }

  /** Waits until all servers vote, and returns the one that leads. */
  async leader(): Promise<Server> {
    for (; ; await pause(100)) {
      const status = await execute(BINARY, ["cluster", "status", "-d", this.servers[0]!.directory, "-o", "json"]).catch(() => ({ stdout: "[]" }));
      const members = JSON.parse(status.stdout) as { name: string; state: string }[];
      const leader = members.find(({ state }) => state === "leader");
      if (leader && members.filter(({ state }) => state === "ready").length === 2) return this.servers[Number(leader.name.slice(1))]!;
    }
  }

  async remove(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.remove()));
  }
}

/** Forwards TCP connections to a server, and fails on request. */
export class Relay {
  url = "";
  target: Server;
  /** Whether new connections are closed at once. */
  isDown = false;
  /** Everything that the server has sent. Its WebSocket frames are plain text. */
  answers = "";
  readonly #pairs = new Set<[client: Socket, server: Socket]>();
  readonly #listener = createServer((client) => this.#accept(client));

  constructor(target: Server) {
    this.target = target;
  }

  async start(): Promise<this> {
    await once(this.#listener.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${(this.#listener.address() as AddressInfo).port}`;
    return this;
  }

  /** Closes all connections, and refuses new ones. */
  cut(): void {
    this.isDown = true;
    for (const socket of [...this.#pairs].flat()) socket.destroy();
  }

  /** Holds back the answers on the open connections, without closing them. Returns a function that delivers them. */
  hold(): () => void {
    const servers = [...this.#pairs].map(([, server]) => server.pause());
    return () => servers.forEach((server) => server.resume());
  }

  stop(): void {
    this.cut();
    this.#listener.close();
  }

  #accept(client: Socket): void {
    if (this.isDown) return void client.on("error", () => {}).resetAndDestroy();
    const server = connect(Number(new URL(this.target.url).port), "127.0.0.1");
    const pair: [Socket, Socket] = [client, server];
    this.#pairs.add(pair);
    client.on("data", (bytes) => server.write(bytes));
    server.on("data", (bytes) => {
      this.answers += bytes.toString();
      client.write(bytes);
    });
    for (const socket of pair) {
      socket.setNoDelay().on("error", () => {}).on("close", () => {
        this.#pairs.delete(pair);
        pair.forEach((other) => other.destroySoon());
      });
    }
  }
}

// A server for replicas, and a relay that stands for the network. As a program, it runs a guide's script with a server.

const assert = require("node:assert/strict");
const { execFileSync, spawn } = require("node:child_process");
const { once } = require("node:events");
const { readFileSync, writeFileSync } = require("node:fs");
const { connect, createServer } = require("node:net");
const { join } = require("node:path");
const { createInterface } = require("node:readline");

const PROGRAM = join(__dirname, "node_modules/.bin/photondb");

class Server {
  async start(timeLimitMs = 120_000) {
    const words = "serve --in-memory --driver-port 0 --http-port 0 --tree-port 0 --tree-emulator --log-level error";
    // The default limit is too short for a debug build on a busy machine.
    const options = { stdio: ["ignore", "pipe", "inherit"], env: { ...process.env, PHOTONDB_RESTRICTED_TIME_MS: String(timeLimitMs) } };
    this.child = spawn(PROGRAM, words.split(" "), options);
    process.once("exit", () => this.stop());
    for await (const line of createInterface(this.child.stdout)) {
      this.port ??= /HTTP .* port (\d+)/.exec(line)?.[1];
      this.driverPort ??= /driver .* port (\d+)/.exec(line)?.[1];
      this.treePort ??= /Firebase .* port (\d+)/.exec(line)?.[1];
      if (line.startsWith("Server ready")) return this;
    }
    throw new Error("The server has ended.");
  }

  get url() {
    return `http://127.0.0.1:${this.port}`;
  }

  api(method, path, body) {
    return request(method, `${this.url}/api/${path}`, body);
  }

  /** Runs a command of the program with this server. */
  command(...words) {
    execFileSync(PROGRAM, [...words, "--connect", `127.0.0.1:${this.driverPort}`]);
  }

  /** Runs ReQL text as `admin`. */
  async run(query) {
    const { result } = await this.api("POST", "query", { query });
    assert.equal(result?.first_error, undefined);
    return result;
  }

  /** Sends a request as the administrator of a tree. */
  tree(namespace, method, path, body) {
    return request(method, `http://127.0.0.1:${this.treePort}${path}.json?ns=${namespace}&auth=owner`, body);
  }

  async newUser() {
    await this.api("PATCH", "auth/settings", { guests: true });
    const { access_token: token, user } = await this.api("POST", "auth/signup", { guest: true });
    return { token, uid: user.uid };
  }

  stop() {
    this.child.kill();
  }
}

async function request(method, url, body) {
  const response = await fetch(url, { method, headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) });
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text);
}

/** Forwards to a port during a test. It counts `bytes` in both directions, and drops them while `losesRequests` or `losesAnswers`. */
async function startRelay(context, port) {
  const sockets = [];
  const relay = { bytes: 0, losesRequests: false, losesAnswers: false, cut: () => sockets.splice(0).forEach((socket) => socket.destroy()) };
  const listener = createServer((client) => {
    const server = connect(port, "127.0.0.1");
    for (const [from, to] of [[client, server], [server, client]]) {
      sockets.push(from);
      from.setNoDelay().on("error", () => {}).on("close", () => to.destroySoon());
      from.on("data", (bytes) => {
        relay.bytes += bytes.length;
        if (from === client ? !relay.losesRequests : !relay.losesAnswers) to.write(bytes);
      });
    }
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  context.after(() => {
    listener.close();
    relay.cut();
  });
  return Object.assign(relay, { url: `http://127.0.0.1:${listener.address().port}` });
}

async function runGuide(file) {
  const server = await new Server().start();
  const script = readFileSync(file, "utf8");
  writeFileSync(file, script.replace(/localhost:(8080|9000)/g, (_, port) => `127.0.0.1:${port === "8080" ? server.port : server.treePort}`));
  execFileSync(process.execPath, [file], { stdio: "inherit" });
  server.stop();
}

module.exports = { Server, startRelay };
if (require.main === module) void runGuide(process.argv[2]);

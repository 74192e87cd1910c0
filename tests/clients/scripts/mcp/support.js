// What the tests of MCP share. PHOTONDB_PORT is the driver port of a server whose `admin` has no password.

const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { Client } = require("@modelcontextprotocol/client");
const { StdioClientTransport } = require("@modelcontextprotocol/client/stdio");

const PROGRAM = process.env.PHOTONDB_BIN;
const ENVIRONMENT = { PHOTONDB_CONNECT: `127.0.0.1:${process.env.PHOTONDB_PORT}` };

/** Runs another command as `admin`, and returns what it prints. */
function photondb(words, input) {
  return execFileSync(PROGRAM, words, { env: ENVIRONMENT, input, encoding: "utf8", stdio: "pipe" });
}

const query = (text) => photondb(["query", text]);

/** Starts `photondb mcp` until the end of a test, which fails if the client cannot read something that it has printed. */
async function connect(test, flags = [], options = {}) {
  const client = new Client({ name: "test", version: "1" }, options);
  const errors = [];
  client.onerror = (error) => errors.push(error);
  await client.connect(new StdioClientTransport({ command: PROGRAM, args: ["mcp", ...flags], env: ENVIRONMENT }));
  test.after(async () => {
    await client.close();
    assert.deepEqual(errors, []);
  });

  async function call(name, given) {
    const result = await client.callTool({ name, arguments: typeof given === "string" ? { query: given } : given });
    const blocks = result.content.map((block) => block.text);
    return { isError: result.isError, blocks, text: blocks.join("\n") };
  }

  async function answer(name, given) {
    const result = await call(name, given);
    assert.equal(result.isError, false, result.text);
    return result;
  }

  /** The parsed lines of a whole result. */
  async function rows(name, given) {
    const result = await answer(name, given);
    assert.equal(result.blocks.length, 1, result.text);
    return parse(result);
  }

  async function refused(name, given, reason) {
    const result = await call(name, given);
    const report = `${name} ${JSON.stringify(given)}: ${result.text}`;
    assert.equal(result.isError, true, report);
    assert.match(result.text, reason, report);
    return result;
  }

  return { client, call, answer, rows, refused };
}

function parse(result) {
  return result.blocks[0].trimEnd().split("\n").map((line) => JSON.parse(line));
}

module.exports = { ENVIRONMENT, PROGRAM, connect, parse, photondb, query };

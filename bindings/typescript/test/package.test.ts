/** Uses the package as an application does: packed, and installed in an empty folder. */

import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, test } from "vitest";
import { BINARY, execute } from "./servers.js";
import { useServer } from "./support.js";

const server = useServer();
const sources = fileURLToPath(new URL("..", import.meta.url));
const app = mkdtempSync(join(tmpdir(), "photondb-app-"));
const tools = dirname(dirname(createRequire(import.meta.url).resolve("react/package.json")));
const read = (...path: string[]) => readFileSync(join(...path), "utf8");
const [manual, tutorial] = ["sdk.md", "app.md"].map((page) => read(sources, "../../docs/guide", page)) as [string, string];
const blocksOf = (page: string, kinds: string) => [...page.matchAll(new RegExp(`^\`\`\`(?:${kinds})\\n([^]*?)^\`\`\``, "gm"))].map((match) => match[1]!);
const printedBy = (code: string) => [...code.matchAll(/console\.log.*; \/\/ (.*\n)/g)].map((match) => match[1]).join("");
const exampleFiles = ["", "src", "public"].flatMap((folder) =>
  readdirSync(join(sources, "example", folder)).filter((name) => name.includes(".")).map((name) => join(folder, name)),
);

/** Runs a program in the application's folder, outside of the test's environment, and returns its output. */
async function run(program: string, ...args: string[]): Promise<string> {
  const env = { ...process.env, NODE_ENV: "production", NODE_PATH: "", VITE_PHOTONDB_URLS: server.url };
  const { stdout, stderr } = await execute(program, args, { cwd: app, env }).catch((error) => expect.unreachable(`${error}\n${error.stdout}`));
  if (program === "node") expect(stderr).toBe("");
  return stdout;
}

beforeAll(async () => {
  await execute("npm", ["pack", "--pack-destination", app], { cwd: sources });
  const [archive] = readdirSync(app);
  expect(manual).toContain(`/${archive}\n`);
  writeFileSync(join(app, "package.json"), '{"type": "module"}');
  await run("npm", "install", "--offline", "--no-audit", "--no-fund", `./${archive}`);
});

afterAll(() => rmSync(app, { recursive: true }));

test("the package is small, and brings nothing else", () => {
  expect(readdirSync(join(app, "node_modules")).filter((name) => !name.startsWith("."))).toEqual(["@photondb"]);
  const dist = join(app, "node_modules/@photondb/sdk/dist");
  expect(readdirSync(dist).filter((name) => name.endsWith(".js"))).toEqual(["index.js", "react.js", "sync.js"]);
  expect(gzipSync(read(dist, "sync.js")).length).toBeLessThan(28_500);
  expect(read(dist, "index.js")).not.toMatch(/^import /m);
  expect(gzipSync(read(dist, "index.js") + read(dist, "react.js")).length).toBeLessThan(26_300);
});

test("the code of the README runs in Node, which exits after close()", async () => {
  await server.run("r.tableCreate('notes')");
  const ending = `r.table("notes").count().live().subscribe(({ data }) => data === 1 && (console.log("counted"), r.close()));`;
  writeFileSync(join(app, "readme.js"), blocksOf(read(sources, "README.md"), "ts")[0]!.replace("http://localhost:8080", server.url) + ending);
  expect(await run("node", "readme.js")).toMatch(/^loading undefined\n[^]*counted\n/);
  await server.run("r.tableDrop('notes')");
});

test("the chat of the guide prints what its comments say", async () => {
  const code = blocksOf(read(sources, "../../docs/guide/chat.md"), "js").join("").replace("http://localhost:8080", server.url);
  writeFileSync(join(app, "chat.mjs"), code);
  expect(await run("node", "chat.mjs")).toBe(printedBy(code));
});

/** Adds the packages that an application would install itself. */
function addPackages(): void {
  for (const name of ["react", "react-dom", "@types"]) {
    rmSync(join(app, "node_modules", name), { force: true });
    symlinkSync(join(tools, name), join(app, "node_modules", name));
  }
}

test("the code of the manual compiles, and prints what its comments say", async () => {
  addPackages();
  await server.request("PATCH", "auth/settings", { signup: true });
  const code = blocksOf(manual, "ts|tsx").join("").replaceAll("http://localhost:8080", server.url);
  const rendering = `import { renderToString } from "react-dom/server";\nconsole.log(renderToString(<Notes />)); // <button>Begin</button>\n`;
  const mistake = `// @ts-expect-error The installed declarations know the schema.\nnotes.pluck("txt");\n`;
  writeFileSync(join(app, "manual.tsx"), code + mistake + rendering);
  await run(join(tools, ".bin/tsc"), "manual.tsx", "--strict", "--module", "nodenext", "--target", "es2023", "--jsx", "react-jsx", "--skipLibCheck");
  expect(await run("node", "manual.js")).toBe(printedBy(code + rendering));
});

test("Vite builds the example with the installed package", async () => {
  addPackages();
  for (const file of exampleFiles) cpSync(join(sources, "example", file), join(app, file));
  expect(await run(join(tools, ".bin/vite"), "build")).not.toContain("externalized");
  const scripts = readdirSync(join(app, "dist/assets")).filter((name) => name.endsWith(".js"));
  expect(scripts.map((name) => read(app, "dist/assets", name)).join()).toContain("No server can be reached.");
});

test("the example is short, and the guide quotes it and real flags", async () => {
  const example = exampleFiles.map((file) => read(sources, "example", file)).join("");
  expect(example.split("\n").length).toBeLessThan(800);
  const excerpts = blocksOf(tutorial, "js|ts|tsx");
  expect(excerpts.length).toBeGreaterThan(5);
  for (const excerpt of excerpts) expect(example).toContain(excerpt);
  expect(blocksOf(tutorial, "sh")).toEqual(["npm install\nnpm run example\n"]);
  expect(JSON.parse(read(sources, "package.json")).scripts).toMatchObject({ prepare: "npm run build", example: "node example/start.js" });
  const help = await run(BINARY, "serve", "--help");
  for (const [flag] of tutorial.matchAll(/--[a-z][a-z-]+/g)) expect(help).toContain(flag);
});

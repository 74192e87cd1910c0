// Starts PhotonDB unless PHOTONDB_URLS names running servers, sets it up, and builds and serves the page.
// Arguments are flags for the server, such as --smtp-url. Without any, --dev-mode keeps the mails for the admin interface.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { build, preview } from "vite";
import { setUp } from "./setup.js";

const root = import.meta.dirname;
const { PHOTONDB_BIN = "photondb", PHOTONDB_URLS, PHOTONDB_PASSWORD, PORT = "5173" } = process.env;
const flags = process.argv.length > 2 ? process.argv.slice(2) : ["--dev-mode"];

async function startServer() {
  const server = spawn(PHOTONDB_BIN, ["serve", "--directory", `${root}/data`, ...flags], { stdio: ["ignore", "pipe", "inherit"] });
  server.on("error", () => console.error(`Cannot start ${PHOTONDB_BIN}. Put it on the PATH, or set PHOTONDB_BIN.`));
  server.on("close", () => process.exit(1));
  for (const signal of ["SIGINT", "SIGTERM", "exit"]) process.on(signal, () => server.kill());
  return new Promise((resolve) => {
    createInterface(server.stdout).on("line", (line) => line.startsWith("Admin interface:") && resolve(line.split(" ")[2]));
  });
}

const urls = PHOTONDB_URLS ?? (await startServer());
process.env["VITE_PHOTONDB_URLS"] = urls;
await build({ root, logLevel: "warn" });
const page = await preview({ root, preview: { host: "127.0.0.1", port: Number(PORT) } });
const pageUrl = String(page.resolvedUrls?.local[0]);
const [first] = urls.split(",");
await setUp(first, PHOTONDB_PASSWORD, [pageUrl, pageUrl.replace("127.0.0.1", "localhost")]);
console.log(`The state of the mail, and with --dev-mode the mails, are at ${new URL("/_admin/#/auth/mail", first)}`);
console.log(`The to-do lists are at ${pageUrl}`);

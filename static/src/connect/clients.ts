import type { OpenPort } from "../api/types";
import { hostOf, INSTALLING, programOf, type Target } from "./program";

/** A way to connect to the server. */
export interface Client {
  label: string;
  /** The name of its port. */
  protocol: string;
  /** The flags of `photondb serve` that open the port. */
  flags: string;
  about: string;
  example: (target: Target, port: OpenPort) => string;
}

/** Quotes a word for a POSIX shell. */
export const quoted = (word: string): string => (/^[\w.:/@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);
const words = (...parts: (string | false)[]): string => parts.filter(Boolean).join(" ");
const PASSWORD = '"$PHOTONDB_PASSWORD"';
const DRIVER = { protocol: "driver", flags: "--driver-port 28015" };

export const CLIENTS: Client[] = [
  { ...DRIVER, label: "Python", about: `RethinkDB's driver: ${INSTALLING.Python}`, example: (target) => programOf("Python", target, ["r.table_list()"]) },
  { ...DRIVER, label: "JavaScript", about: `RethinkDB's driver for Node.js: ${INSTALLING.JavaScript}`, example: (target) => programOf("JavaScript", target, ["r.tableList()"]) },
  {
    ...DRIVER,
    label: "Shell",
    about: "Queries at a terminal, with completion.",
    example: ({ address, user, needsPassword }, { port, tls }) =>
      words("photondb repl --connect", quoted(`${address.hostname}:${port}`), `--user=${quoted(user)}`, needsPassword && "--password", tls && "--tls-cert ca.pem"),
  },
  {
    label: "HTTP",
    protocol: "http",
    flags: "--http-port 8080",
    about: "Queries as text, and results as JSON. The TypeScript SDK connects browsers to this port, too.",
    example: ({ address, user, needsPassword }) =>
      words("curl -sS", quoted(new URL("api/query", address).href), needsPassword && `-u ${quoted(user)}:${PASSWORD}`, `-H 'Content-Type: application/json' -d '{"query": "r.dbList()"}'`),
  },
  {
    label: "PostgreSQL",
    protocol: "postgres",
    flags: "--postgres-port 5432",
    about: "SQL on the same tables, for the clients and ORMs of PostgreSQL. It needs a server that was built with SQL.",
    example: ({ address, user, database }, { port, tls }) =>
      `psql ${quoted(`postgres://${encodeURIComponent(user)}@${address.hostname}:${port}/${database}${tls ? "?sslmode=verify-full&sslrootcert=ca.pem" : ""}`)}`,
  },
  {
    label: "Redis",
    protocol: "resp",
    flags: "--resp-port 6379",
    about: "Keys and values, for the clients of Redis.",
    example: (target, { port, tls }) =>
      words(`redis-cli -h ${quoted(hostOf(target))} -p ${port}`, tls && "--tls --cacert ca.pem", target.needsPassword && `--user ${quoted(target.user)} --askpass`, "PING"),
  },
  {
    label: "Firebase",
    protocol: "tree",
    flags: "--tree-port 9000",
    about: "JSON trees, for the clients of Firebase's Realtime Database. First create the namespace “default” and its rules on the page Trees: until then, clients only wait.",
    example: ({ address }, { port, tls }) => `import { initializeApp } from "firebase/app";
import { getDatabase } from "firebase/database";

const databaseURL = ${JSON.stringify(`${tls ? "https" : "http"}://${address.hostname}:${port}?ns=default`)};
const database = getDatabase(initializeApp({ databaseURL }));`,
  },
  {
    label: "FluxionDB",
    protocol: "fluxion",
    flags: "--fluxion-port 8081 --fluxion-secret-key KEY",
    about: "Time series, for the clients of FluxionDB: pip install fluxiondb-client",
    example: ({ address }, { port, tls }) => `import os
from fluxiondb_client import FluxionDBClient

client = FluxionDBClient(${JSON.stringify(`${tls ? "wss" : "ws"}://${address.hostname}:${port}`)}, os.environ["PHOTONDB_FLUXION_SECRET_KEY"])`,
  },
  {
    label: "Cap'n Proto",
    protocol: "rpc",
    flags: "--rpc-port 28016 --tls-cert cert.pem --tls-key key.pem",
    about: "ReQL over QUIC, on a UDP port. The manual's page on Cap'n Proto has a client in Rust, which takes this address.",
    example: ({ address }, { port }) => `${address.hostname}:${port}`,
  },
];

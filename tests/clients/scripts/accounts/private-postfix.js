"use strict";
// A Postfix on the loopback address, with its own configuration and queue. It looks up no names, and has neither a queue manager nor
// a delivery agent, so what it accepts stays in its queue.
const { execFileSync, spawn } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const net = require("node:net");
const os = require("node:os");
const path = require("node:path");
const readline = require("node:readline");

/** The master ends by itself, should this script be killed. */
const LIFETIME_SEC = "300";
const usr = path.resolve(fs.realpathSync(process.env.POSTCONF), "../..");
const folder = fs.mkdtempSync(path.join(os.tmpdir(), "postfix-"));
const env = { LD_LIBRARY_PATH: `${usr}/lib/postfix`, MAIL_CONFIG: folder };
const SERVICES = `127.0.0.1:${process.env.SMTP_PORT} inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
rewrite unix - - n - - trivial-rewrite
tlsmgr unix - - n - 1 tlsmgr
postlog unix-dgram n - n - 1 postlogd
`;
const SETTINGS = {
  compatibility_level: "3.6",
  queue_directory: `${folder}/queue`,
  data_directory: `${folder}/queue/data`,
  meta_directory: folder,
  daemon_directory: `${usr}/lib/postfix/sbin`,
  import_environment: "MAIL_CONFIG LD_LIBRARY_PATH",
  maillog_file: `${folder}/log`,
  maillog_file_prefixes: folder,
  // Every Debian has these two.
  mail_owner: "mail",
  setgid_group: "news",
  myhostname: "mail.example",
  mydestination: "",
  mynetworks: "127.0.0.1/32",
  inet_interfaces: "127.0.0.1",
  inet_protocols: "ipv4",
  alias_maps: "",
  local_recipient_maps: "",
  in_flow_delay: "0",
  smtpd_peername_lookup: "no",
  smtpd_client_connection_count_limit: "0",
  smtpd_relay_restrictions: "permit_sasl_authenticated, reject",
  smtpd_tls_security_level: "encrypt",
  smtpd_tls_cert_file: process.env.SMTP_CERTIFICATE,
  smtpd_tls_key_file: process.env.SMTP_KEY,
  smtpd_sasl_auth_enable: "yes",
  smtpd_sasl_type: "dovecot",
  smtpd_sasl_path: "private/right",
};
let master;

/** Checks passwords for Postfix, as Dovecot would. */
function serveLogins(name, password) {
  const expected = `resp=${Buffer.from(`\0shop\0${password}`).toString("base64")}`;
  const server = net.createServer((socket) => {
    socket.write("VERSION\t1\t0\nMECH\tPLAIN\tplaintext\nSPID\t1\nCUID\t1\nDONE\n");
    const lines = readline.createInterface({ input: socket }).on("error", () => socket.destroy());
    lines.on("line", (line) => {
      const [verb, id, ...fields] = line.split("\t");
      if (verb === "AUTH") socket.write(`${fields.includes(expected) ? "OK" : "FAIL"}\t${id}\tuser=shop\n`);
    });
  });
  server.listen({ path: `${folder}/queue/private/${name}`, writableAll: true });
}

/** Starts Postfix anew, with these settings in place of the usual ones. */
async function restart(changes = {}) {
  if (master?.kill()) await once(master, "exit");
  const settings = Object.entries({ ...SETTINGS, ...changes }).map(([name, value]) => `${name} = ${value}\n`);
  for (const [name, text] of [["main.cf", settings.join("")], ["master.cf", SERVICES]]) {
    fs.writeFileSync(`${folder}/${name}`, text);
    // Postfix waits for files that have just changed.
    fs.utimesSync(`${folder}/${name}`, 1, 1);
  }
  master = spawn(`${SETTINGS.daemon_directory}/master`, ["-e", LIFETIME_SEC], { env, stdio: "ignore" });
}

/** The mails that Postfix has accepted. It marks their files as executable. */
function accepted() {
  const files = fs.readdirSync(`${folder}/queue/incoming`).map((name) => `${folder}/queue/incoming/${name}`);
  const complete = files.filter((file) => fs.statSync(file, { throwIfNoEntry: false })?.mode & fs.constants.S_IXUSR);
  return complete.map((file) => execFileSync(`${usr}/sbin/postcat`, ["-bh", file], { env }));
}

fs.chmodSync(folder, 0o755);
fs.writeFileSync(`${folder}/log`, "");
for (const name of ["data", "incoming", "pid", "private", "public"]) fs.mkdirSync(`${folder}/queue/${name}`, { recursive: true });
execFileSync("chown", ["-R", SETTINGS.mail_owner, `${folder}/queue`]);
serveLogins("right", "p@ss word");
serveLogins("changed", "another password");
process.on("exit", (code) => {
  master?.kill();
  if (code !== 0) console.error(fs.readFileSync(`${folder}/log`, "utf8"));
  fs.rmSync(folder, { recursive: true, maxRetries: 3 });
});

module.exports = { accepted, restart };

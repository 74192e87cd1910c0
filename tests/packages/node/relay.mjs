// Relays a port to the sockets of an embedded database, and writes its number to the file `port`.

import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { pipeline } from "node:stream";

import { open } from "photondb";

const db = open("recorded");
const server = createServer({ noDelay: true }, (client) => pipeline(client, db.socket(), client, () => client.destroy()));
server.listen(0, "127.0.0.1", () => writeFileSync("port", String(server.address().port)));

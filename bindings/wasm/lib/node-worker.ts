import { parentPort } from "node:worker_threads";

import { Host } from "./host.js";

const host = new Host((reply, transfer) => parentPort?.postMessage(reply, transfer));
parentPort?.on("message", (request) => host.receive(request));

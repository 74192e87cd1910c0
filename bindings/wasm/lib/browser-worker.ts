import { Host } from "./host.js";

const host = new Host((reply, transfer) => postMessage(reply, { transfer }));
addEventListener("message", (event) => host.receive(event.data));

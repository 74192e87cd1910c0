// What both entry points export besides `open`.

export { Cursor, type Subscription } from "../../node/lib/cursor.js";
export { type ErrorCode, PhotonError } from "../../node/lib/error.js";
export type { RunOptions } from "../../node/lib/run-options.js";
export type { Database, Session } from "./database.js";
export type { OpenOptions } from "./open.js";

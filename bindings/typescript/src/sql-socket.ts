/** Makes the subscriptions of `/v1/ws` look like changefeeds, so that live queries need not distinguish them. */

import type { Dialect, Json } from "./connection.js";
import type { ErrorBody } from "./error.js";

type SqlMessage = { subscription_id?: string | null } & (
  | { type: "initial_data_batch"; rows: Json[]; batch_control: { has_more: boolean } }
  | { type: "change"; rows?: [Json]; old_values?: [Json] }
  | ({ type: "error" } & ErrorBody)
  | { type: "auth_success" | "auth_error" | "subscription_ack" | "pong" }
);

/** The kinds of the errors after which another attempt may succeed, by code or SQLSTATE. */
const PASSING: Record<string, string> = {
  CHANGES_LOST: "ChangesSkipped",
  TABLE_CHANGED: "TableChanged",
  TABLE_PAUSED: "Busy",
  RATE_LIMIT_EXCEEDED: "Busy",
  "57P03": "NoLeader",
};

/** Converts an error of SQL, whose position is a number. */
export function sqlError({ position, ...body }: ErrorBody): ErrorBody {
  return { ...body, character: position as number | undefined };
}

export const SQL_DIALECT: Dialect = {
  path: "../v1/ws",
  encode(message) {
    if (message.type === "ping") return { type: "ping", id: 0 };
    if (message.type === "auth") return { type: "authenticate", method: message.token ? "jwt" : "request", token: message.token };
    const id = String(message.id);
    if (message.type === "query") return { type: "subscribe", subscription: { ...(message.query as object), id } };
    return { type: message.type === "more" ? "next_batch" : "unsubscribe", subscription_id: id };
  },
  decode(text) {
    const message = JSON.parse(text) as SqlMessage;
    const id = Number(message.subscription_id);
    if (message.type === "change") {
      return { type: "rows", id, kind: "feed", more: true, rows: [{ old_val: message.old_values?.[0] ?? null, new_val: message.rows?.[0] ?? null }] };
    }
    if (message.type === "initial_data_batch") {
      const rows: Json[] = message.rows.map((row) => ({ new_val: row }));
      const isLast = !message.batch_control.has_more;
      return { type: "rows", id, kind: isLast ? "feed" : "sequence", more: true, rows: isLast ? [...rows, { state: "ready" }] : rows };
    }
    if (message.type === "error") {
      return { type: "error", id, error: { ...sqlError(message), kind: PASSING[message.code!] ?? PASSING[message.sqlstate!] ?? "SqlError" } };
    }
    // The close frame after `auth_error` has the same reason.
    return { type: message.type === "auth_success" ? "authenticated" : "pong" };
  },
};

import { serverAddress } from "../api/client";
import { session } from "../lib/session.svelte";
import type { Target } from "./program";

/** Describes this server and the current user. */
export function currentTarget(database: string): Target {
  const { ports = {}, login_required = false } = session.answer ?? {};
  return { address: serverAddress(), ports, user: session.user, needsPassword: login_required || session.closable, database };
}

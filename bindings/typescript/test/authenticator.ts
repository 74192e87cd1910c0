/** An account with an authenticator app, which is an unmodified library. */

import { type TOTP, URI } from "otpauth";
import type { Client } from "../src/index.js";
import type { Server } from "./servers.js";
import { clientOf } from "./support.js";

export const PASSWORD = "a long password";

/** Returns the code of this time step, and then that of the next one, which the server accepts too. */
export function appOf(uri: string): () => string {
  const app = URI.parse(uri) as TOTP;
  let timestamp = 0;
  return () => app.generate({ timestamp: (timestamp = Math.max(Date.now(), timestamp + 30_000)) });
}

export async function logIn(server: Server, email: string): Promise<Client> {
  const r = clientOf(server);
  await r.auth.logIn(email, PASSWORD);
  return r;
}

/** Returns the client that has set up the factor. */
export async function accountWithFactor(server: Server, email: string) {
  const { uid } = await server.request("POST", "auth/accounts", { email, password: PASSWORD });
  const r = await logIn(server, email);
  const nextCode = appOf((await r.auth.setUpSecondFactor(PASSWORD)).uri);
  const { recovery_codes } = await r.auth.verifySecondFactor(nextCode());
  return { r, uid: uid as string, nextCode, recoveryCodes: recovery_codes! };
}

// `bindings/wasm` shares this file.

/** The options of `run` in drivers. */
export interface RunOptions {
  db?: string;
  durability?: "hard" | "soft";
  readMode?: string | { transaction: string };
  arrayLimit?: number;
  [name: string]: unknown;
}

/** Adds options under their names in the protocol. */
export function addOptions(earlier: RunOptions, options: RunOptions): RunOptions {
  // Leaving it out would lift the rules for a request without a user.
  if ("auth" in options && options.auth === undefined) {
    throw new TypeError("The option `auth` is undefined. A visitor is `{uid: null}`.");
  }
  const all = { ...earlier };
  for (const [name, value] of Object.entries(options)) all[name.replace(/[A-Z]/g, "_$&").toLowerCase()] = value;
  return all;
}

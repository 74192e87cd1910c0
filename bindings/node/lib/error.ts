/** The kind of an error. Those of queries have the names of the drivers' classes, such as `ReqlNonExistenceError`. */
export type ErrorCode =
  | "Closed"
  | "Locked"
  | "Denied"
  | "Unreachable"
  | "Credential"
  | "Invalid"
  | "Failed"
  | "Panic"
  | `Reql${string}Error`;

/** An error of the database. */
export class PhotonError extends Error {
  override readonly name = "PhotonError";
  readonly code: ErrorCode;
  /** Why a query has failed, such as `no_table` or `conflict`. It is `other` if nothing is known beyond the code. */
  readonly reason: string;

  constructor(code: ErrorCode, message: string, options?: ErrorOptions & { reason?: string | undefined }) {
    super(message, options);
    this.code = code;
    this.reason = options?.reason ?? "other";
  }
}

/** Refuses misspelled options. */
export function refuseOptions(unknown: object): void {
  const [name] = Object.keys(unknown);
  if (name !== undefined) throw new PhotonError("Invalid", `There is no option \`${name}\`.`);
}

import type { ErrorBody } from "./error.js";

/** An error of the server, the network or the SDK. */
export class PhotonError extends Error {
  override readonly name = "PhotonError";
  /** The server's kind, such as `ReqlPermissionsError`, or one of the SDK, such as `Unreachable`. */
  readonly kind: string;
  readonly body: ErrorBody;
  /** The HTTP status, or 0 if there was none. */
  readonly status: number;
  /** Whether the request may have reached a server. */
  sent = true;
  /** The documents or changes of a write that failed, so that a form can show them again. */
  declare values?: unknown;
  /** The summary of a write that refused some documents. It may have written others. */
  declare result?: unknown;

  constructor(body: ErrorBody, status = 0) {
    super(body.message);
    this.kind = body.kind;
    this.body = body;
    this.status = status;
  }
}

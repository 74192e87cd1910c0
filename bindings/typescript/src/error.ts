import { PhotonError } from "./photon-error.js";

export { PhotonError };

/** An error as the server describes it. */
export interface ErrorBody {
  kind: string;
  message: string;
  /** The cause in a word, such as `unique` or `conflict`, if the server names one. */
  reason?: string;
  /** The position of the error in the query. Bytes are counted from 0, lines and columns from 1. */
  position?: { offset: number; line: number; column: number };
  /** The part of `query` that caused the error, in UTF-8 bytes. */
  span?: { start: number; end: number };
  /** The query as text. */
  query?: string;
  /** For SQL: the code of the HTTP interface, such as `TABLE_NOT_FOUND`, and the fields of PostgreSQL's errors. */
  code?: string;
  sqlstate?: string;
  detail?: string;
  hint?: string;
  /** The position of the error in a text of SQL, from 1. */
  character?: number | undefined;
}

/** The kind of errors that mean that no server could be reached, or that the connection was lost. */
export const UNREACHABLE = "Unreachable";

/** The kind of error with which `signUp` reports that the account comes into being only when its address is confirmed. */
export const VERIFICATION_REQUIRED = "VerificationRequired";

/** Returns an error about something that was not sent. */
export function unsent(kind: string, message: string): PhotonError {
  return Object.assign(new PhotonError({ kind, message }), { sent: false });
}

/** Returns an error about a wrong use of the SDK. */
export function misuse(message: string): PhotonError {
  return unsent("ReqlDriverError", message);
}

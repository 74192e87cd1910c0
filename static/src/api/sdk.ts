/**
 * The parts of the TypeScript SDK that the pages use. They are imported from its sources, file by file, so that the
 * bundle does not depend on the rest.
 */

export { Connection, type Json, type RowsMessage, type Stream } from "../../../bindings/typescript/src/connection";
export { type ErrorBody, PhotonError, UNREACHABLE } from "../../../bindings/typescript/src/error";
export { createFiles, type StoredFile, type UploadOptions } from "../../../bindings/typescript/src/files";
export { apiUrl, errorOfAnswer, request } from "../../../bindings/typescript/src/http";
export { Servers } from "../../../bindings/typescript/src/servers";

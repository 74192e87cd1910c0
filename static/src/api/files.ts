/** The bytes of the files in columns. The cookie of the session logs in every request. */
import type { TableName } from "../table/edits";
import { addressOf, serverAddress } from "./client";
import { createFiles, Servers, type StoredFile, type UploadOptions } from "./sdk";

/** An upload ends after three times as long without progress. */
const TIMEOUT_MS = 10_000;

/** Stores a file for a column, whose limits apply before any bytes are sent. A row must then name it. */
export function uploadFile({ database, table }: TableName, column: string, content: File, options: Pick<UploadOptions, "signal" | "onProgress">): Promise<StoredFile> {
  const files = createFiles({
    db: database,
    auth: { user: null },
    servers: new Servers(serverAddress().href),
    closing: new AbortController().signal,
    timeoutMs: TIMEOUT_MS,
    credential: async () => null,
  });
  return files.upload(content, { ...options, table, column });
}

export const fileUrl = ({ id }: StoredFile): string => addressOf(`files/${encodeURIComponent(id)}`).href;
export const downloadUrl = (file: StoredFile): string => `${fileUrl(file)}?download`;
export const thumbnailUrl = (file: StoredFile, side_px: number): string => `${fileUrl(file)}?thumbnail=${side_px}`;

import type { Files } from "./api";

/** A folder that the user has picked. */
export interface Folder {
  name: string;
  files: Files;
}

/** Reads the files of a schema. No other file of the folder leaves the browser. */
export async function readFolder(picked: File[]): Promise<Folder> {
  const name = picked[0]?.webkitRelativePath.split("/")[0] ?? "";
  const entries: [string, string][] = [];
  for (const file of picked) {
    const parts = file.webkitRelativePath.split("/").slice(1);
    if (!/\.(toml|sql)$/i.test(file.name) || parts.some((part) => part.startsWith("."))) continue;

    const path = parts.join("/");
    entries.push([path, decode(path, new Uint8Array(await file.arrayBuffer()))]);
  }
  if (entries.length === 0) throw new Error("This folder has no files that end with .toml.");
  return { name, files: Object.fromEntries(entries) };
}

/** Returns the files as those of a database with the folder's name, or null if the folder has others inside. */
export function asDatabase({ name, files }: Folder): Files | null {
  const entries = Object.entries(files);
  if (entries.some(([path]) => path.includes("/"))) return null;
  return Object.fromEntries(entries.map(([path, text]) => [`${name}/${path}`, text]));
}

/** A file is UTF-8, or UTF-16 with a byte order mark. */
function decode(path: string, bytes: Uint8Array): string {
  const mark = bytes.subarray(0, 2).join();
  const encoding = mark === "255,254" ? "utf-16le" : mark === "254,255" ? "utf-16be" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error(`${path}: This is not Unicode. Save the file as UTF-8.`);
  }
}

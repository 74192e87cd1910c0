/** The values of columns of files, and how they are shown. */
import type { StoredFile } from "../api/sdk";
import type { Json } from "../api/types";
import { formatBytes, plural } from "../lib/format";
import { isDocument } from "../lib/values";
import type { FileLimits } from "../table/declarations";

/** The images of which the server makes thumbnails. */
const SCALED_TYPES = ["image/gif", "image/jpeg", "image/png", "image/webp"];
const SCALED_BYTES_MAX = 64 * 1024 * 1024;
/** The images that the server lets browsers show. SVG is none of them, because it can have scripts. */
const SHOWN_TYPES = [...SCALED_TYPES, "image/apng", "image/avif", "image/bmp"];
/** Number of names in the text of a list. */
const NAMES_MAX = 10;

/** The size of the largest image that is loaded whole. A grid has a preview in each row. */
export const WHOLE_BYTES_MAX = { cell: 256 * 1024, form: 16 * 1024 * 1024 };

/** The size of a thumbnail in pixels, or the image itself. */
export type PreviewSource = number | "original";

export function isFile(value: Json | undefined): value is StoredFile {
  return isDocument(value) && ["id", "name", "type"].every((field) => typeof value[field] === "string") && typeof value["size"] === "number";
}

/** The files in a value of `file` or `file[]`. */
export const filesOf = (value: Json | undefined): StoredFile[] => (Array.isArray(value) ? value : [value]).filter(isFile);

export const isImage = ({ type }: StoredFile): boolean => SHOWN_TYPES.includes(type);

/** An upload needs no name. */
export const nameOf = ({ name }: StoredFile): string => name || "unnamed";

/** Names files with their size. Null if the value has none. */
export function printFiles(value: Json): string | null {
  const files = filesOf(value);
  if (files.length === 0) return null;

  const size = formatBytes(files.reduce((sum, file) => sum + file.size, 0));
  const names = files.slice(0, NAMES_MAX).map(nameOf).join(", ");
  if (files.length === 1) return `${names} (${size})`;
  return `${plural(files.length, "file")} (${size}): ${names}${files.length > NAMES_MAX ? ", …" : ""}`;
}

/** Returns what to try for a preview, in this order. The thumbnail is the smallest with `side_px`, or else the largest. */
export function previewSources(file: StoredFile, thumbnails: readonly number[], side_px: number, whole_bytes_max: number): PreviewSource[] {
  const sources: PreviewSource[] = [];
  if (SCALED_TYPES.includes(file.type) && file.size <= SCALED_BYTES_MAX && thumbnails.length > 0) {
    const sufficient = thumbnails.filter((size_px) => size_px >= side_px);
    sources.push(sufficient.length > 0 ? Math.min(...sufficient) : Math.max(...thumbnails));
  }
  if (isImage(file) && file.size <= whole_bytes_max) sources.push("original");
  return sources;
}

/** Says what a column accepts. Empty if it accepts any file. */
export function printLimits({ bytes_max, types = [] }: FileLimits): string {
  return [...types, ...(bytes_max === undefined ? [] : [`up to ${formatBytes(bytes_max)}`])].join(", ");
}

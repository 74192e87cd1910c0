/** The settings of a column of files while they are typed. */
import type { FileLimits } from "../table/declarations";

export interface FileSettings {
  /** Such as `5 MB`. */
  size: string;
  /** Such as `image/*, application/pdf`. */
  types: string;
  /** Such as `64, 256`. */
  thumbnails: string;
}

/** As in SQL, each is 1,024 times the one before. */
const UNITS = ["bytes", "kB", "MB", "GB", "TB"];
const SIZE = /^(\d+(?:\.\d+)?)\s*(?:([kmgt])i?b|b|bytes?)?$/i;

const wordsOf = (text: string): string[] => text.split(/[\s,]+/).filter((word) => word !== "");

/** Writes a size without rounding it. */
function printSize(bytes: number): string {
  const power = UNITS.findLastIndex((_, at) => bytes % 1024 ** at === 0);
  return `${bytes / 1024 ** power} ${UNITS[power]}`;
}

/** Returns NaN for a text that is no size. */
function parseSize(text: string): number {
  const [, number, prefix] = SIZE.exec(text.trim()) ?? [];
  const power = prefix ? "kmgt".indexOf(prefix.toLowerCase()) + 1 : 0;
  return Math.round(Number(number) * 1024 ** power);
}

export function settingsOf({ bytes_max, types = [], thumbnails = [] }: FileLimits): FileSettings {
  return { size: bytes_max === undefined ? "" : printSize(bytes_max), types: types.join(", "), thumbnails: thumbnails.join(", ") };
}

/** Returns the settings that are given, as ReQL declares them. */
export function limitsOf(settings: FileSettings): FileLimits {
  const types = wordsOf(settings.types.toLowerCase());
  const thumbnails = wordsOf(settings.thumbnails.replaceAll(/(?<=\d)\s*px/gi, "")).map(Number);
  return {
    ...(settings.size.trim() !== "" && { bytes_max: parseSize(settings.size) }),
    ...(types.length > 0 && { types }),
    ...(thumbnails.length > 0 && { thumbnails }),
  };
}

/** Returns the texts for the parentheses of `file(…)`. */
export function argumentsOf(settings: FileSettings): string[] {
  const { bytes_max, types = [], thumbnails = [] } = limitsOf(settings);
  return [...(bytes_max === undefined ? [] : [printSize(bytes_max)]), ...types, ...thumbnails.map((size_px) => `${size_px}px`)];
}

/** The server checks the ranges. */
export function settingsProblems(name: string, settings: FileSettings): string[] {
  const { bytes_max = 1, types = [], thumbnails = [] } = limitsOf(settings);
  const isCount = (number: number): boolean => Number.isSafeInteger(number) && number > 0;

  const problems: string[] = [];
  if (!isCount(bytes_max)) problems.push(`Write the largest size of “${name}” like 5 MB, or leave it empty.`);
  if (!types.every((type) => /^[^/]+\/[^/]+$/.test(type))) problems.push(`Write the media types of “${name}” like image/*, application/pdf.`);
  if (!thumbnails.every(isCount)) problems.push(`Write the thumbnails of “${name}” in pixels, like 64, 256.`);
  return problems;
}

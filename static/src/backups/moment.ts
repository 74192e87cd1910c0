import type { BackupSet } from "../api/backups";

const secondOf = (time_ms: number): number => Math.floor(time_ms / 1000);

/** Returns the moment that a time in whole seconds means. The page shows both ends of a backup without their milliseconds. */
export function momentIn({ first_ms, last_ms }: Pick<BackupSet, "first_ms" | "last_ms">, typed_ms: number): number {
  return [last_ms, first_ms].find((end_ms) => secondOf(end_ms) === secondOf(typed_ms)) ?? typed_ms;
}

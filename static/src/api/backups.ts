import { addressOf, request } from "./client";
import type { Document } from "./types";

export type BackupMode = "automatic" | "full" | "incremental";

/** The running task. */
export interface BackupTask {
  kind: "backup" | "verify" | "restore";
  set: string | null;
  /** The new table of a restore, as `DATABASE.TABLE`. */
  table: string | null;
  started_ms: number;
  items: number;
  items_total: number;
  bytes: number;
}

/** The result of the last task. */
export interface BackupOutcome {
  kind: "backup" | "verify" | "restore";
  set: string | null;
  /** The new table of a restore, as `DATABASE.TABLE`. */
  table: string | null;
  started_ms: number;
  ended_ms: number;
  bytes: number;
  outcome: "done" | "damaged" | "cancelled" | "failed";
  message: string | null;
  problems: string[];
  /** How a restored table differs from the saved one. */
  notes?: { severity: "note" | "warning" | "failure"; text: string }[];
  /** The setting `ttl` that a restored table has not got back yet. */
  paused_ttl?: Document | null;
}

export interface BackupFile {
  name: string;
  kind: "base" | "increment";
  bytes: number;
  items: number;
  first_position: number;
  last_position: number;
  time_ms: number;
}

/** A base and its increments. */
export interface BackupSet {
  name: string;
  directory: string;
  bytes: number;
  first_position: number;
  last_position: number;
  first_ms: number;
  last_ms: number;
  problems: string[];
  verification: { at_ms: number; problems: string[] } | null;
  files: BackupFile[];
}

/** The state of `--backup-to`. */
export interface ContinuousBackup {
  destination: string;
  timeline: string | null;
  /** Everything up to this time can be restored. */
  last_ms: number | null;
  last_position: number | null;
  lag_ms: number;
  is_behind: boolean;
  error: string | null;
}

/** The backups that only another server of the cluster has. */
export interface RemoteBackups {
  server: string;
  directory: string;
  sets: BackupSet[];
}

export interface Backups {
  /** The server that has the directory: in a cluster, the leader. Earlier versions report no servers. */
  server?: string;
  elsewhere?: RemoteBackups[];
  /** The servers that could not be asked for their backups. */
  unanswered?: string[];
  directory: string;
  /** Earlier versions do not report it. */
  continuous?: ContinuousBackup | null;
  /** The trial restores of `--backup-verify-after`. */
  trial?: { proven_ms: number | null; error: string | null; is_overdue: boolean } | null;
  running: BackupTask | null;
  last: BackupOutcome | null;
  sets: BackupSet[];
}

/** A table to restore as a new table, both as `DATABASE.TABLE`. */
export interface TableRestore {
  table: string;
  into: string;
  /** The moment to restore; by default the last one of the backup. */
  time_ms?: number;
  /** Whether its rows may go to other users with the names of their owners. */
  allow_namesakes?: boolean;
  /** By default, documents do not expire in the new table. */
  pause_expiry?: boolean;
}

const PATH = "backups";
const pathOf = (set: string): string => `${PATH}/sets/${encodeURIComponent(set)}`;

export const fetchBackups = (): Promise<Backups> => request<Backups>("GET", PATH);
export const startBackup = (mode: BackupMode): Promise<BackupTask> => request<BackupTask>("POST", PATH, { mode });
export const cancelBackup = (): Promise<unknown> => request("DELETE", `${PATH}/running`);
export const verifyBackup = (set: string): Promise<BackupTask> => request<BackupTask>("POST", `${pathOf(set)}/verify`);
export const restoreTable = (set: string, restore: TableRestore): Promise<BackupTask> => request<BackupTask>("POST", `${pathOf(set)}/restore`, restore);
export const deleteBackup = (set: string): Promise<unknown> => request("DELETE", pathOf(set));
export const downloadAddress = (set: string): string => addressOf(`${pathOf(set)}/download`).href;

import { AUTH_DATABASE, FILES_DATABASE, Query, reql, SYSTEM_DATABASE, tableQuery } from "../api/reql";
import type { Json, PermissionRow, Rights, Role } from "../api/types";
import { momentOf } from "../lib/values";

export type Right = keyof Rights;
const USUAL_RIGHTS: Right[] = ["read", "write", "delete", "config", "connect"];
/** These come from SQL's statements. */
const SQL_RIGHTS: Right[] = ["truncate", "create", "usage", "owner"];
/** What the owner of a table may do, unless its row for that table says otherwise. */
const OF_OWNER: Right[] = ["read", "write", "delete", "truncate", "config"];

/** The usual rights, and the others that some rows mention. */
export function rightsOf(rows: readonly PermissionRow[]): Right[] {
  return [...USUAL_RIGHTS, ...SQL_RIGHTS.filter((right) => rows.some((row) => right in row.permissions))];
}

/** The user with all permissions. */
export const ADMIN = "admin";

/** The scope of permissions: everything, a database, or a table. */
export interface Scope {
  database?: string;
  table?: string;
}

/** A row of the table `users`. */
export interface UserRow {
  id: string;
  password: boolean;
  role?: Role;
  deleted_at?: Json;
}

export interface User {
  name: string;
  hasPassword: boolean;
  role: Role | null;
  /** When the user was deleted. */
  deleted: Date | null;
  grants: PermissionRow[];
}

/** Allowed, denied, or inherited from the wider scope. */
export type Setting = "allow" | "deny" | "inherit";

export function settingOf(rights: Rights, right: Right): Setting {
  const value = rights[right];
  return value === undefined ? "inherit" : value ? "allow" : "deny";
}

/**
 * Whether some rows of `permissions` allow something: the narrowest scope that mentions the right decides, and
 * otherwise the role. What is granted on everything includes neither the system tables, nor the credentials, nor the files.
 * A denial of `usage` suspends all rights.
 */
export function allows(rows: readonly PermissionRow[], right: Right, { database, table }: Scope, role: Role | null = null): boolean {
  const isOrdinary = database !== SYSTEM_DATABASE && database !== AUTH_DATABASE && database !== FILES_DATABASE;
  const levels: Scope[] = [];
  if (database !== undefined && table !== undefined) levels.push({ database, table });
  if (database !== undefined) levels.push({ database });
  // A dba reaches the files as any other database, so a denial on everything holds for them, too.
  if (isOrdinary || (database === FILES_DATABASE && role === "dba")) levels.push({});
  const applying = levels.flatMap((level) => rows.filter((row) => row.database === level.database && row.table === level.table));
  if (applying.some((row) => row.permissions.usage === false)) return false;

  const granted = (name: Right): boolean | undefined => applying.map((row) => valueOf(row, name)).find((value) => value !== undefined);
  const byRole = role === "dba" ? right !== "connect" && database !== AUTH_DATABASE : role === "service" && isOrdinary && right !== "connect" && right !== "config";
  if (right === "delete") return granted(right) !== false && (granted("write") ?? byRole);
  return granted(right) ?? byRole;
}

function valueOf({ table, permissions }: PermissionRow, right: Right): boolean | undefined {
  const isImplied = table !== undefined && permissions.owner === true && OF_OWNER.includes(right);
  return permissions[right] ?? (isImplied ? true : undefined);
}

/** `connect` allows requests to web addresses and only exists for everything, `usage` and `owner` only for databases and tables. */
export function applies(right: Right, scope: Scope): boolean {
  if (right === "usage" || right === "owner") return scope.database !== undefined;
  return right !== "connect" || scope.database === undefined;
}

export function grantQuery(user: string, scope: Scope, right: Right, wanted: Setting): Query {
  const rights = { [right]: wanted === "inherit" ? null : wanted === "allow" };
  return reql`${target(scope)}.grant(${user}, ${rights})`;
}

/** Allows something in a scope. */
export function allowQuery(user: string, scope: Scope, rights: readonly Right[]): Query {
  return reql`${target(scope)}.grant(${user}, ${Object.fromEntries(rights.map((right) => [right, true]))})`;
}

/** Removes all permissions of a scope. */
export function clearQuery(row: PermissionRow): Query {
  const rights = Object.fromEntries(rightsOf([row]).filter((right) => applies(right, row)).map((right) => [right, null]));
  return reql`${target(row)}.grant(${row.user}, ${rights})`;
}

export function scopeName({ database, table }: Scope): string {
  if (database === undefined) return "everything";
  return table === undefined ? database : `${database}.${table}`;
}

/** Returns all users with their permissions, widest scope first. */
export function collectUsers(users: UserRow[], rows: PermissionRow[]): User[] {
  const depth = (row: PermissionRow): number => (row.table !== undefined ? 2 : row.database !== undefined ? 1 : 0);
  return users.map(({ id, password, role, deleted_at }) => ({
    name: id,
    hasPassword: password,
    role: role ?? null,
    deleted: momentOf(deleted_at),
    grants: rows.filter((row) => row.user === id).sort((left, right) => depth(left) - depth(right) || (scopeName(left) < scopeName(right) ? -1 : 1)),
  }));
}

function target({ database, table }: Scope): Query {
  if (database === undefined) return new Query("r");
  return table === undefined ? reql`r.db(${database})` : tableQuery(database, table);
}

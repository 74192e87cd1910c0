import { expect, it } from "vitest";
import { allows, clearQuery, collectUsers, grantQuery, settingOf } from "./permissions";

it("grants in the scope that is meant", () => {
  expect(grantQuery("ann", {}, "read", "allow").text).toBe('r.grant("ann", {"read":true})');
  expect(grantQuery("ann", { database: "d" }, "write", "deny").text).toBe('r.db("d").grant("ann", {"write":false})');
  expect(grantQuery("ann", { database: "d", table: "t" }, "config", "inherit").text).toBe('r.db("d").table("t").grant("ann", {"config":null})');
  // `connect` only exists for everything, not for databases and tables.
  expect(clearQuery({ user: "ann", database: "d", permissions: { usage: false } }).text).toBe('r.db("d").grant("ann", {"read":null,"write":null,"delete":null,"config":null,"usage":null})');
});

it("lists the wider scopes first", () => {
  const rows = [
    { user: "ann", database: "d", table: "t", permissions: { read: true } },
    { user: "bob", permissions: { read: true } },
    { user: "ann", database: "d", permissions: { read: false } },
    { user: "ann", permissions: {} },
  ];
  const [ann] = collectUsers([{ id: "ann", password: true }, { id: "bob", password: false }], rows);
  expect(ann?.grants.map(({ database, table }) => [database, table])).toEqual([[undefined, undefined], ["d", undefined], ["d", "t"]]);
  expect(settingOf(ann?.grants[1]?.permissions ?? {}, "read")).toBe("deny");
});

it("lets the narrowest scope decide", () => {
  const rows = [
    { user: "ann", permissions: { read: true, write: true } },
    { user: "ann", database: "d", permissions: { read: false } },
    { user: "ann", database: "d", table: "t", permissions: { read: true } },
    { user: "ann", database: "rethinkdb", table: "stats", permissions: { read: true } },
  ];
  const read = (database?: string, table?: string): boolean =>
    allows(rows, "read", { ...(database ? { database } : {}), ...(table ? { table } : {}) });
  expect([read(), read("d"), read("d", "t"), read("d", "u"), read("e", "t")]).toEqual([true, false, true, false, true]);
  expect(allows(rows, "write", { database: "d", table: "t" })).toBe(true);
  expect([read("rethinkdb"), read("rethinkdb", "stats"), read("rethinkdb", "users")]).toEqual([false, true, false]);
  expect(allows([], "read", {})).toBe(false);
});

it("falls back on the role, and lets delete follow write", () => {
  const rows = [{ user: "ann", database: "d", permissions: { write: false } }];
  const databases = ["d", "e", "rethinkdb", "photondb_auth"];
  expect(databases.map((database) => allows(rows, "delete", { database }, "service"))).toEqual([false, true, false, false]);
  expect(databases.map((database) => allows(rows, "config", { database }, "service"))).toEqual([false, false, false, false]);
  expect(databases.map((database) => allows(rows, "config", { database }, "dba"))).toEqual([true, true, true, false]);
  expect(allows([{ user: "ann", permissions: { write: true, delete: false } }], "delete", { database: "d" })).toBe(false);
});

it("opens the database of files only to a dba, and to its own grants", () => {
  const parts = { database: "photondb_files", table: "parts" };
  const everything = [{ user: "ann", permissions: { read: true } }];
  expect(([null, "service", "dba"] as const).map((role) => allows(everything, "read", parts, role))).toEqual([false, false, true]);
  expect(allows([], "config", parts, "dba")).toBe(true);
  expect(allows([{ user: "ann", permissions: { read: false } }], "read", parts, "dba")).toBe(false);
  expect(allows([{ user: "ann", database: parts.database, permissions: { read: true } }], "read", parts)).toBe(true);
  expect(allows([{ user: "ann", ...parts, permissions: { read: true } }], "read", parts, "service")).toBe(true);
});

it("gives an owner the rights on the table, unless usage is denied", () => {
  const place = { database: "d", table: "t" };
  const rows = [{ user: "ann", ...place, permissions: { owner: true, delete: false } }];
  expect((["read", "write", "config", "delete"] as const).map((right) => allows(rows, right, place))).toEqual([true, true, true, false]);
  expect(allows([{ user: "ann", database: "d", permissions: { owner: true } }], "read", place)).toBe(false);
  expect(allows([...rows, { user: "ann", database: "d", permissions: { usage: false } }], "read", place, "dba")).toBe(false);
});

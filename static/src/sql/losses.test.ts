import { expect, it } from "vitest";
import { sqlChangesOf, sqlLossesOf, sqlTargetsOf } from "./losses";

const WHOLE = [
  'DELETE FROM "where"',
  "delete /* a /* b */ where */ from t returning *",
  "DELETE FROM t WHERE (1=1)",
  "DELETE FROM t USING (SELECT 1 WHERE true) u",
  "WITH gone AS (DELETE FROM t RETURNING id) SELECT * FROM gone WHERE id = 1",
  "EXPLAIN ANALYZE DELETE FROM t",
  "TRUNCATE t",
  "DROP TABLE IF EXISTS t",
  "EXECUTE AS USER 'ann' (DROP USER TABLE t)",
  "DROP SCHEMA s CASCADE",
];
const HARMLESS = [
  "DELETE FROM t WHERE true AND id = 1",
  "EXPLAIN DELETE FROM t",
  "SELECT '; DROP TABLE t', $a$; TRUNCATE t $a$, E'\\'; DELETE FROM t', '\\'",
  "GRANT DELETE, TRUNCATE ON t TO ann",
  "DROP INDEX i -- ; DROP TABLE t\n",
];

it.each(WHOLE)("warns about %s among other statements", (statement) => {
  for (const other of HARMLESS) expect(sqlLossesOf(`${other}; ${statement}; ${other}`)).toEqual([statement]);
});

const CHANGING = [
  "UPDATE t SET a = (SELECT 1 WHERE true)",
  "update t set a = 1 where true returning *",
  "WITH u AS (UPDATE t SET a = 1 RETURNING id) SELECT * FROM u WHERE id = 1",
  "ALTER TABLE t DROP COLUMN a",
  "ALTER TABLE IF EXISTS ONLY s.t ADD b numeric(8, 2), DROP a",
  'ALTER TABLE t ALTER "a b" SET DATA TYPE int',
  "DROP TYPE mood CASCADE",
];
const KEEPING = [
  "UPDATE t SET a = 1 WHERE id = 1",
  "EXPLAIN UPDATE t SET a = 1",
  "INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET a = 1",
  "MERGE INTO t USING u ON t.id = u.id WHEN MATCHED THEN UPDATE SET a = 1",
  "CREATE TABLE u (a int REFERENCES t ON UPDATE SET NULL)",
  "ALTER TABLE t DROP CONSTRAINT c, ALTER a DROP NOT NULL, ALTER COLUMN type DROP DEFAULT",
  "SELECT * FROM t FOR UPDATE",
];

it.each(CHANGING)("warns that %s changes all rows", (statement) => {
  for (const other of [...HARMLESS, ...KEEPING]) expect(sqlChangesOf(`${other}; ${statement}; ${other}`)).toEqual([statement]);
});

it("finds the tables and columns that are lost", () => {
  expect(sqlTargetsOf('ALTER TABLE Shop."Orders" DROP COLUMN IF EXISTS "Sum", DROP Note; DELETE FROM t')).toMatchObject([
    { schema: "shop", table: "Orders", column: "Sum" },
    { schema: "shop", table: "Orders", column: "note" },
    { schema: undefined, table: "t", column: null },
  ]);
});

import { expect, it } from "vitest";
import { sqlLossesOf } from "./losses";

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

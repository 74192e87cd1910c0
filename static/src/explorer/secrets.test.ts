import { expect, test } from "vitest";
import { mayContainPassword } from "./secrets";

test("queries with passwords are recognised", () => {
  for (const text of [
    'r.db("rethinkdb").table("users").get("ann").update({password: "x"})',
    'r.table("accounts").filter({newPassword: "x"})',
    'r.http("https://example.org",\n  {auth: {user: "ann", pass: "x"}})',
    'r.http("https://ann:x@example.org")',
    "UPDATE users SET password_candidate = 'x'",
    "CREATE USER eve PASSWORD secret",
    "UPDATE users SET password_changed_at = now(), password_confirmation = 'x'",
  ]) {
    expect(mayContainPassword(text), text).toBe(true);
  }
  for (const text of ["SELECT id, password FROM users", "SELECT 1 FROM users WHERE password_changed_at < '2026-01-01'", 'r.table("users")("passwordChangedAt")']) {
    expect(mayContainPassword(text), text).toBe(false);
  }
  for (const text of ['r.table("users").get("ann@example.org")', 'r.http("https://example.org/a@b")', 'r.table("t")("header")']) {
    expect(mayContainPassword(text), text).toBe(false);
  }
});

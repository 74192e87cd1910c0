import { expect, test } from "vitest";
import { mayContainPassword } from "./secrets";

test("queries with passwords are recognised", () => {
  for (const text of [
    'r.db("rethinkdb").table("users").get("ann").update({password: "x"})',
    'r.table("accounts").filter({newPassword: "x"})',
    'r.http("https://example.org",\n  {auth: {user: "ann", pass: "x"}})',
    'r.http("https://ann:x@example.org")',
  ]) {
    expect(mayContainPassword(text), text).toBe(true);
  }
  for (const text of ['r.table("users").get("ann@example.org")', 'r.http("https://example.org/a@b")', 'r.table("t")("header")']) {
    expect(mayContainPassword(text), text).toBe(false);
  }
});

import { expect, it } from "vitest";
import { authOf, parseAuth, parseList, parseObject } from "./inputs";

it("reads an auth as a uid or as an object", () => {
  expect(parseAuth("  ")).toBeNull();
  expect(parseAuth(' a"nn ')).toEqual({ uid: 'a"nn' });
  expect(parseAuth('{"uid": null, "tenant": 7}')).toEqual({ uid: null, tenant: 7 });
  expect(() => parseAuth('{"tenant": 7}')).toThrow("needs the field uid");
  expect(() => parseAuth('{"uid": ')).toThrow("The auth cannot be read: ");
});

it("names the line of an error, and refuses other values than objects", () => {
  expect(() => parseObject('{\n"a": 1,\n"b" 2}', "The claims")).toThrow("The claims cannot be read in line 3: ");
  expect(() => parseObject("[1]", "The claims")).toThrow("The claims must be a JSON object.");
});

it("lets no claim replace the uid", () => {
  const account = { uid: "u", provider: "password", email: null, claims: { uid: "x", tenant: 7 }, user: null, created_at: null, deleted_at: null };
  expect(authOf(account)).toEqual({ uid: "u", provider: "password", tenant: 7 });
});

it("shows rules an address only if it is verified", () => {
  const account = { uid: "u", provider: "password", email: "Ann@example.com", claims: {}, user: null, created_at: null, deleted_at: null };
  expect(authOf(account)).toEqual({ uid: "u", provider: "password" });
  expect(authOf({ ...account, email_verified: true })).toEqual({ uid: "u", provider: "password", email: "ann@example.com" });
});

it("splits lists", () => {
  expect(parseList(" a, b\nc,")).toEqual(["a", "b", "c"]);
});

import { expect, test } from "vitest";
import { languageOf } from "../sql/text";
import { graphqlLossesOf, isSubscription, membersAfter, type Member, type Schema } from "./text";

const member = (name: string, type = "", args: Member[] = []): Member => ({ name, type, args });
const SCHEMA: Schema = new Map([
  ["Query", { kind: "OBJECT", members: [member("films", "[Films!]!", [member("orderBy", "[Order!]")])] }],
  ["Films", { kind: "OBJECT", members: [member("title")] }],
  ["Order", { kind: "INPUT_OBJECT", members: [member("year", "Direction")] }],
  ["Direction", { kind: "ENUM", members: [member("ASC")] }],
]);

test.each([
  ["query Top($a: Int) { ", "films"],
  ["query ($a: [", "Order,Direction"],
  ["{ all: films(", "orderBy"],
  ["{ films(orderBy: [{year: ASC}, {", "year"],
  ["{ films(orderBy: {year: ", "ASC"],
  ['{ films(after: "}") @skip(if: $a) { # }\n', "title"],
  ["{ films { title } } fragment row on Films { ", "title"],
  ["{ unknown { ", ""],
])("after %s", (text, names) => expect(membersAfter(text, SCHEMA).map(({ name }) => name).join()).toBe(names));

test("documents are distinguished from objects of ReQL", () => {
  for (const text of ["{ films { id } }", "{ filmsCount }", "# a", "mutation Add"]) expect(languageOf(text), text).toBe("GraphQL");
  for (const text of ["{ a: r.now() }", "{ name", "query.limit(1)"]) expect(languageOf(text), text).toBeNull();
});

test("subscriptions and whole deletions are found", () => {
  expect(["fragment a on B { c } subscription { d }", "{ a { b } subscription }"].map(isSubscription)).toEqual([true, false]);
  expect(graphqlLossesOf("mutation { deleteA(where:{}) { count } deleteB(where: {id: {eq: 1}}) { count } }")).toEqual(["deleteA deletes all rows."]);
});

import { expect, it } from "vitest";
import type { TableInfo } from "../lib/catalog.svelte";
import { parseRoute } from "../lib/route";
import { inDeclaredOrder } from "../table/declarations";
import { parseState } from "./address";
import { incoming, linkFrom, linkTo, outgoing, type Link } from "./references";

const key = { name: "seat", columns: ["r", "n"], db: "hall", table: "seats", references: ["row", "number"], on_delete: "restrict", on_update: "restrict" };
const seats = { db: "hall", name: "seats", primary_key: "_key", key_columns: ["row", "number"] } as TableInfo;
const tickets = { db: "test", name: "tickets", primary_key: "id", foreign_keys: [key] } as TableInfo;
const namesake = { ...seats, db: "test" };

function read(link: Link | undefined): unknown {
  if (!link) return link;
  const { path, parameters } = parseRoute(link.href);
  return [link.label, path.join("/"), parseState(parameters).filter.conditions.map(({ path, value }) => [path[0], value])];
}

it("links a composite key in both directions, with values of any text", () => {
  const row = '"&?#/\'';
  const [forward] = outgoing({ database: "test", table: "tickets" }, [namesake, seats, tickets]);
  const [back] = incoming({ database: "hall", table: "seats" }, [namesake, seats, tickets]);
  expect(read(forward && linkFrom(forward, { r: row, n: 0 }))).toEqual(["Go to hall.seats", "tables/hall/seats", [["row", row], ["number", 0]]]);
  expect(read(back && linkTo(back, { row, number: 0 }))).toEqual(["test.tickets (r, n)", "tables/test/tickets", [["r", row], ["n", 0]]]);
  expect(forward && linkFrom(forward, { r: row, n: null })).toBeUndefined();
});

it("has no link to a table that the user cannot see, or that only has the same name", () => {
  expect(outgoing({ database: "test", table: "tickets" }, [namesake, tickets])).toEqual([]);
  expect(incoming({ database: "test", table: "seats" }, [namesake, seats, tickets])).toEqual([]);
});

it("keeps the order of an imported file for the fields that exist", () => {
  expect(inDeclaredOrder({ primary_key: "id", data: { column_order: ["z", "gone", 5, "a"] } }, ["id", "a", "z"])).toEqual(["z", "a", "id"]);
});

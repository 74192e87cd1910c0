import { expect, it } from "vitest";
import type { TableInfo } from "../lib/catalog.svelte";
import { Seeded } from "../lib/seeded";
import { graphOf } from "./graph";
import { CARD_WIDTH_PX, layOut } from "./layout";

function table(name: string, targets: string[], plain = 0): TableInfo {
  const foreign_keys = targets.map((target, at) => ({ name: `k${at}`, columns: [`k${at}`], table: target, references: ["id"], on_delete: "restrict", on_update: "restrict" }));
  return { db: "test", name, primary_key: "id", columns: Array.from({ length: plain }, (_, at) => ({ name: `c${at}`, type: "text" })), foreign_keys } as TableInfo;
}

it("shows all keys of a wide table, and tables of other databases", () => {
  const wide = table("wide", ["far"], 30);
  for (const key of wide.foreign_keys ?? []) key.db = "other";
  const { cards, edges } = graphOf("test", [wide], false);
  expect(cards.map(({ id, rows, note, tag }) => [id, rows.length, note, tag])).toEqual([["wide", 14, "18 more columns", null], ["other.far", 1, null, "other database"]]);
  expect(edges).toMatchObject([{ from: "wide", fromRow: 13, to: "other.far", toRow: 0 }]);
  expect(graphOf("test", [wide], true).cards[0]?.rows.map(({ name }) => name)).toEqual(["id", "k0"]);
});

it("puts referenced tables to the left, and spreads many that refer to one", () => {
  const { boxes, height } = layOut(graphOf("test", [...Array.from({ length: 59 }, (_, at) => table(`t${at}`, ["hub"], 3)), table("hub", [])], false), 1000);
  expect([...boxes].filter(([, { x }]) => x <= (boxes.get("hub")?.x ?? NaN)).map(([id]) => id)).toEqual(["hub"]);
  expect(height).toBeLessThan(2500);
});

it("lets no cards overlap, and no line run behind a card, whatever refers to what", { timeout: 60_000 }, () => {
  for (let seed = 0; seed < 150; seed++) {
    const random = new Seeded(seed);
    const names = Array.from({ length: random.pick([1, 2, 3, 8, 60]) }, (_, at) => `t${at}`);
    const graph = graphOf("test", names.map((name) => table(name, Array.from({ length: random.below(4) }, () => random.pick(names)), random.below(20))), false);
    const { boxes, routes, width, height } = layOut(graph, random.pick([340, 1200]));
    const all = [...boxes.values()];
    const isInside = (x: number, y: number): number => all.filter((box) => x > box.x && x < box.x + CARD_WIDTH_PX && y >= box.y && y <= box.y + box.height).length;
    const misplaced = all.filter(({ x, y, height: own }) => x < 0 || y < 0 || x + CARD_WIDTH_PX > width || y + own > height || isInside(x + 1, y) > 1 || isInside(x + CARD_WIDTH_PX - 1, y) > 1);
    expect([all.length, misplaced], `seed ${seed}`).toEqual([names.length, []]);
    for (const route of routes) {
      const hidden = route.slice(1).filter(([x, y], at) => Math.abs(x - (route[at]?.[0] ?? 0)) > CARD_WIDTH_PX || isInside((x + (route[at]?.[0] ?? 0)) / 2, y) > 0);
      expect([route.length > 1, hidden], `seed ${seed}`).toEqual([true, []]);
    }
  }
});

import { expect, test } from "vitest";
import { additionQuery, candidateOf, conditionOf, exampleOf, viewsReading } from "./views";

test("a table is read by its own views and by those that join it", () => {
  const invoices = { into: "invoices", query: "r.table('orders').eqJoin('customer', r.table('customers'))" };
  const totals = { into: "totals", query: 'r.table("orders").filter({table: "customers"}).count()' };
  const heads = { into: "heads", query: 'r.table("customers").count()' };
  const tables = [
    { db: "shop", name: "orders", views: [invoices, totals] },
    { db: "shop", name: "customers", views: [heads] },
    { db: "shop", name: "heads" },
    { db: "other", name: "customers", views: [heads] },
  ];
  expect(viewsReading(tables, { database: "shop", table: "customers" })).toEqual([{ ...heads, source: "customers" }, { ...invoices, source: "orders" }]);
  expect(viewsReading(tables, { database: "shop", table: "heads" })).toEqual([]);
});

test("the query of a view is sent as text", () => {
  const rule = { into: "a", query: '")}).delete() //' };
  expect(additionQuery({ database: "shop", table: "orders" }, rule).text).toContain(`.append(${JSON.stringify(rule)})`);
});

test("the example uses the fields of the table", () => {
  const orders = { name: "orders", primary_key: "key" };
  const sample = ["Oslo", "Oslo", "Rome"].map((city, key) => ({ key, name: `n${key}`, 'the "city"': city, customer_id: key, total: 5 }));
  expect(exampleOf(orders, sample)).toEqual({ into: "orders_by_the__city_", query: 'r.table("orders").group("the \\"city\\"").sum("total")' });
  expect(exampleOf(orders, [{ key: 1, total: 1 }, { key: 2, total: "2" }])).toEqual({ into: "orders_total", query: 'r.table("orders").count()' });
  expect(exampleOf(orders, []).query).toBe('r.table("orders").count()');
});

test("queries in the form of a view are candidates", () => {
  const query = 'r.db("shop").table("orders").filter({paid: true}).group("city").sum("total")';
  expect(candidateOf(`${query}\n.changes({includeInitial: true});`, "test")).toEqual({ place: { database: "shop", table: "orders" }, query });
  for (const rest of ['pluck("a")', 'max("a")("a")', 'eqJoin("a", r.table("b")).zip()', 'group("a").do(rows => rows.count())']) {
    expect(candidateOf(`r.table("orders").${rest}`, "test")?.place, rest).toEqual({ database: "test", table: "orders" });
  }
});

test("other queries are not", () => {
  for (const rest of ["", ".changes()", ".limit(3)", ".get(1)", ".getAll(1).count()", '.group("a")', ".filter({a: 1}).delete()", '.group("a").count().ungroup().orderBy("reduction")']) {
    expect(candidateOf(`r.table("orders")${rest}`, "test"), rest).toBeNull();
  }
  expect(candidateOf("r.range(3).count()", "test")).toBeNull();
  expect(candidateOf('r.db("shop").table("orders").eqJoin("a", r.table("b"))', "test")).toBeNull();
});

test("a problem is named before the progress", () => {
  const status = { ready: true, skipped: 0, source: "orders" };
  expect(conditionOf(status, undefined).label).toBe("ready");
  expect(conditionOf({ ...status, ready: false, skipped: null }, undefined).label).toBe("building");
  expect(conditionOf({ ...status, skipped: 2 }, undefined).detail).toContain("2 documents or groups");
  expect(conditionOf({ ...status, ready: false }, "The disk is full.")).toMatchObject({ label: "stopped", detail: "The disk is full." });
});

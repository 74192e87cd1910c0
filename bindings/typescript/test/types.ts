/** Checked by the compiler, and never run. */

import { expectTypeOf } from "vitest";
import { type Auth, createClient, type User } from "../src/index.js";
import { useAuth, useLive, useMutation, useQuery } from "../src/react.js";
import { createReplica } from "../src/sync.js";

interface Note {
  id: string;
  author: string;
  text: string;
  stars: number;
  tags: string[];
  place: { city: string; floor: number };
  due?: Date | null;
}

interface Order {
  number: number;
  note: string;
  scan: Uint8Array;
}

interface Schema {
  notes: { row: Note; key: "id"; indexes: { author: string; stars: number; pair: unknown }; filled: "author" };
  "shop.orders": { row: Order; key: "number"; indexes: {} };
}

const r = createClient<Schema>({ urls: "http://localhost:8080" });
const notes = r.table("notes");
const orders = r.db("shop").table("orders");
const fields = { text: "", stars: 1, tags: [], place: { city: "", floor: 0 } };

export async function results(): Promise<void> {
  expectTypeOf(await notes.run()).toEqualTypeOf<Note[]>();
  expectTypeOf(await orders.get(1).run()).toEqualTypeOf<Order | null>();
  expectTypeOf(await notes.get("a")("place")("floor").run()).toEqualTypeOf<number>();
  expectTypeOf(await notes.getAll("ida", "max", { index: "author" }).orderBy(r.desc("stars"), "text").limit(3).run()).toEqualTypeOf<Note[]>();
  expectTypeOf(await notes.between(1, r.maxval, { index: "stars" }).orderBy({ index: r.desc("stars") })("text").run()).toEqualTypeOf<string[]>();
  expectTypeOf(await notes.filter((note) => note("stars").gt(2).and(note("text").match("a"))).pluck("id", "due").run()).toEqualTypeOf<Pick<Note, "id" | "due">[]>();
  expectTypeOf(await notes.map((note) => ({ double: note("stars").mul(2), tags: note("tags") })).run()).toEqualTypeOf<{ double: number; tags: string[] }[]>();
  expectTypeOf((await notes.merge((note) => ({ size: note("tags").count() })).nth(0).run()).size).toEqualTypeOf<number>();
  expectTypeOf(await notes.group("author").sum("stars").run()).toEqualTypeOf<{ group: string; reduction: number }[]>();
  expectTypeOf(await orders.eqJoin("note", notes).run()).toEqualTypeOf<{ left: Order; right: Note }[]>();
  expectTypeOf(await notes.get("a")("due").default(r.now()).year().run()).toEqualTypeOf<number>();
  expectTypeOf((await notes.insert({ ...fields, due: r.now() }, { returnChanges: true }).run()).changes?.[0]?.new_val).toEqualTypeOf<Note | null | undefined>();
  expectTypeOf(notes.count().live().state.data).toEqualTypeOf<number | undefined>();
  for await (const change of notes.changes({ includeInitial: true }).rows()) expectTypeOf(change.new_val).toEqualTypeOf<Note | null | undefined>();
  notes.getAll(["ida", 1], { index: "pair" }).update({ place: { floor: 2 }, due: null });
  notes.getAll(r.args(["a"])).filter({ place: { city: "Oslo" } }).update((note) => ({ stars: note("stars").add(1), tags: note("tags").append("x") }));
  notes.insert([fields, fields]);
}

export function useHooks(): void {
  const live = useLive(notes.get("a"));
  if (live.status === "live") expectTypeOf(live.data).toEqualTypeOf<Note | null>();
  expectTypeOf(useQuery(notes("stars")).data).toEqualTypeOf<number[] | undefined>();
  expectTypeOf(useMutation((id: string) => notes.get(id).delete()).mutate).parameters.toEqualTypeOf<[string]>();
}

export function mistakes(): void {
  // @ts-expect-error There is no such table.
  r.table("nots");
  // @ts-expect-error The table is in another database.
  r.db("shop").table("notes");
  // @ts-expect-error There is no such field.
  notes.filter((note) => note("txt").eq("a"));
  // @ts-expect-error There is no such field.
  notes.filter({ txt: "a" });
  // @ts-expect-error There is no such field.
  notes.pluck("txt");
  // @ts-expect-error There is no such field.
  notes.orderBy(r.desc("txt"));
  // @ts-expect-error There is no such index.
  notes.getAll("a", { index: "text" });
  // @ts-expect-error There is no such index.
  notes.orderBy({ index: "text" });
  // @ts-expect-error The keys of this index are numbers.
  notes.getAll("a", { index: "stars" });
  // @ts-expect-error The primary key is a number.
  orders.get("1");
  // @ts-expect-error A field is missing.
  notes.insert({ text: "a" });
  // @ts-expect-error The field is a number.
  notes.insert({ ...fields, stars: "1" });
  // @ts-expect-error The field is a number.
  notes.get("a").update({ stars: r.now() });
  // @ts-expect-error A number is compared with a string.
  notes.filter((note) => note("stars").gt("2"));
  // @ts-expect-error JavaScript's operators do not build queries.
  notes.filter((note) => note("stars") > 2);
  // @ts-expect-error The field is not a number.
  notes.sum("text");
  // @ts-expect-error The field is not a string.
  notes.map((note) => note("stars").upcase());
  // @ts-expect-error Only a table has `get`.
  notes.filter({ stars: 1 }).get("a");
  // @ts-expect-error The result of `map` is not a selection.
  notes.map((note) => note("id")).delete();
  // @ts-expect-error There is no such option.
  notes.changes({ includeInital: true });
}

/** An application's own stand-in for the logins needs none of the account's functions. */
export function logins(standIn: Auth): void {
  expectTypeOf(useAuth({ auth: standIn }).signUp).returns.toEqualTypeOf<Promise<User>>();
  expectTypeOf<Auth>().not.toHaveProperty("deleteAccount");
  expectTypeOf(useAuth(createClient({ urls: "" })).upgradeGuest).returns.toEqualTypeOf<Promise<User | null>>();
}

// Shapes with related rows.
const ownNotes = notes.getAll("ida", { index: "author" });
expectTypeOf(notes.getAll(r.args(ownNotes("stars")), { index: "stars" }).run()).resolves.toEqualTypeOf<Note[]>();
expectTypeOf(notes.getAll(r.args(orders("note").coerceTo("array"))).run()).resolves.toEqualTypeOf<Note[]>();

interface Line {
  id: string;
  number: number;
  count: number;
  total: number;
  state: "open" | "paid";
}

interface Billing {
  lines: { row: Line; key: "id"; indexes: { pair: ["open" | "paid", number?] }; filled: "number" | "state"; generated: "total"; late: "number" | "total" };
  viewers: { row: { id: string; ticket: number; _connection: string }; key: "id"; indexes: {} };
  "pay()": { arguments: { line: string; note?: string }; result: Line | null; writes: true };
  "due()": { arguments: Record<string, never>; result: number; writes: false };
  "shop.rate()": { arguments: [string]; result: number; writes: false };
}

export async function declarations(billing = createClient<Billing>({ urls: "" })): Promise<void> {
  const lines = billing.table("lines");
  expectTypeOf(await billing.call("pay", { line: lines.nth(0)("id") }).run({ readMode: "serializable" })).toEqualTypeOf<Line | null>();
  expectTypeOf(await billing.ask("due").add(billing.ask("shop.rate", ["EUR"])).run()).toEqualTypeOf<number>();
  expectTypeOf(lines.orderBy({ index: "pair" }).pages({ size: 1 }).state.data).toEqualTypeOf<Line[] | undefined>();
  lines.insert({ count: 1 });
  lines.between(["open"], ["open", billing.maxval], { index: "pair" }).update({ count: 2 });
  lines.get("a").replace({ id: "a", number: 1, count: 1, state: "paid" });
  billing.table("viewers").present({ ticket: 1 });
  createClient({ urls: "" }).call("anything", { a: 1 })("b");

  // @ts-expect-error The column is generated.
  lines.insert({ count: 1, total: 1 });
  // @ts-expect-error The column is generated.
  lines.filter({ count: 1 }).update((line) => ({ count: 2, total: line("count") }));
  // @ts-expect-error The parts of the key are swapped.
  lines.getAll([1, "open"], { index: "pair" });
  // @ts-expect-error The function may write.
  billing.ask("pay", { line: "a" });
  // @ts-expect-error The arguments are missing.
  billing.call("pay");
  // @ts-expect-error There is no such parameter.
  billing.call("pay", { line: "a", not: "b" });
  // @ts-expect-error It is a function.
  billing.table("pay()");

  const local = createReplica(billing);
  const [line] = await local.table("lines").run();
  expectTypeOf(line!.total).toEqualTypeOf<number | undefined>();
  expectTypeOf(line!.count).toEqualTypeOf<number>();
  await local.table("lines").insert({ count: 1 }).run();
  await local.call("pay", { line: "a" });
  // @ts-expect-error The outbox holds no queries.
  await local.call("pay", { line: billing.uuid() });
}

import { describe, expect, it } from "vitest";
import { editQuery, parseDocument } from "./edits";
import { EditHistory, reversal, STEPS_MAX, type Step } from "./history";

const TABLE = { primary_key: "id" };
const step = (label: string): Step => ({ label, place: { database: "test", table: "users" }, edits: [{ before: null, after: { id: 1, label } }] });

describe("the history", () => {
  it("redoes what the undoing has written, until there is a new step", () => {
    const [history, first] = [new EditHistory(), step("a")];
    const made = [{ before: { id: 1 }, after: null }];
    history.add(first);
    history.pass("undo", first, made);
    expect([history.next("undo"), history.next("redo")]).toEqual([undefined, { ...first, edits: made }]);
    history.add(step("b"));
    expect(history.next("redo")).toBeUndefined();
  });

  it("forgets a skipped step, and is bounded", () => {
    const history = new EditHistory();
    for (let at = 0; at < STEPS_MAX + 20; at++) history.add(step(String(at)));
    let skipped = 0;
    for (let last; (last = history.next("undo")); skipped++) history.pass("undo", last, []);
    expect([skipped, history.next("redo")]).toEqual([STEPS_MAX, undefined]);
  });
});

describe("a reversal", () => {
  const edit = { before: { id: 1, a: 1, gone: 1, other: 1 }, after: { id: 1, a: 2, added: 1, other: 1 } };

  it("keeps the changes of others to other fields", () => {
    expect(reversal(TABLE, edit, { ...edit.after, other: 5 })?.after).toEqual({ ...edit.before, other: 5 });
  });

  it("destroys nothing that others have written", () => {
    expect(reversal(TABLE, edit, { ...edit.after, a: 3 })).toBeNull();
    expect(reversal(TABLE, edit, null)).toBeNull();
    expect(reversal(TABLE, { before: null, after: { id: 1 } }, { id: 1, a: 1 })).toBeNull();
    expect(reversal(TABLE, { before: { id: 1 }, after: null }, { id: 1, a: 1 })).toBeNull();
  });
});

describe("edits", () => {
  it("keep the digits that their columns can store, and refuse to round an id", () => {
    const table = { ...TABLE, columns: [{ name: "j", type: "jsonb" }, { name: "n", type: "bigint" }] };
    const long = "1234567890123456789";
    expect(parseDocument(`{"j": {"n": ${long}}, "n": ${long}}`, table, null)).toEqual({ document: { j: { n: { $json: long } }, n: long } });
    expect(parseDocument(`{"free": ${long}}`, table, null).problem).toMatch(/cannot keep all digits/);
  });

  it("become queries with escaped names", () => {
    const query = editQuery({ database: 'a"b', table: "t" }, { primary_key: "id" }, { before: null, after: { id: "k", text: "`${x}`" } });
    expect(query.text).toContain('r.db("a\\"b").table("t").insert(');
    expect(query.text).toContain('"text":"`${x}`"');
  });

  it("are refused if they are not documents or change the key", () => {
    expect(parseDocument("{", { primary_key: "id" }, null).problem).toMatch(/not valid JSON/);
    expect(parseDocument("[1]", { primary_key: "id" }, null).problem).toMatch(/object/);
    expect(parseDocument('{"id": 2}', { primary_key: "id" }, { id: 1 }).problem).toMatch(/primary key/);
    expect(parseDocument('{"problem": "none"}', { primary_key: "id" }, null)).toEqual({ document: { problem: "none" } });
  });
});

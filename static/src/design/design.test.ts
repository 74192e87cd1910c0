import { describe, expect, it } from "vitest";
import { Seeded } from "../lib/seeded";
import type { Declarations } from "../table/declarations";
import { lossesOf, problemsOf } from "./changes";
import { designOf, emptyDesign, newColumn, newId, withoutColumn, type Column, type Design } from "./model";
import { alterInReql, createInReql } from "./reql";
import { alterInSql, createInSql } from "./sql";

const PLACE = { database: "shop", table: "orders" };
const ORDERS: Declarations = {
  primary_key: "id",
  columns: [
    { name: "id", type: "integer", nullable: false, identity: true },
    { name: "code", type: "varchar(8)", nullable: true, default: "007" },
    { name: "buyer", type: "integer", nullable: true },
    { name: "at", type: "timestamptz", nullable: true, default_function: "() => r.now().add(5)" },
  ],
  unique_keys: [{ name: "code", columns: ["code"] }],
  foreign_keys: [{ name: "buyer", columns: ["buyer"], table: "people", references: ["id"], on_delete: "restrict", on_update: "cascade" }],
};

function edited(edit: (design: Design, column: (name: string) => Column) => Design | void, table = ORDERS): [Design, Design] {
  const before = designOf(PLACE, table, ["note"]);
  const after = structuredClone(before);
  const byName = new Map(after.columns.map((column) => [column.name, column]));
  return [before, edit(after, (name) => byName.get(name) ?? newColumn()) ?? after];
}

const oneLine = (text: string): string => text.replaceAll(/\s*\n\s*/g, " ").replaceAll('ALTER TABLE "shop"."orders" ', "");
const sqlOf = (edit: Parameters<typeof edited>[0], table = ORDERS): string => oneLine(alterInSql(PLACE, table.sql ?? {}, ...edited(edit, table)));

/** ReQL's options are JavaScript. */
function optionsOf(query: string): Record<string, unknown> {
  const table = { config: () => ({ update: (options: unknown) => options }) };
  return new Function("r", `return ${query}`)({ db: () => ({ tableCreate: (_: string, options: unknown) => options, table: () => table }) });
}

describe("a new table", () => {
  const row = newColumn({ name: "Row" });
  const number = newColumn({ name: "select", type: "numeric", size: "8,2", defaultKind: "value", defaultText: "-1.5" });
  const next = newColumn({ name: 'a "b"', type: "text[]", defaultKind: "value", defaultText: String.raw`["it's", "\"", null]` });
  const design: Design = {
    columns: [row, number, next],
    primary: [number.id, row.id],
    uniques: [{ id: newId(), columns: [next.id] }],
    foreigns: [{ id: newId(), columns: [row.id], target: { database: "hall", table: "rows" }, references: ["name"], onDelete: "cascade" }],
  };

  it("is written in SQL", () => {
    expect(createInSql(PLACE, design).split("\n")).toEqual([
      'CREATE TABLE "shop"."orders" (',
      '  "Row" text NOT NULL,',
      '  "select" numeric(8, 2) NOT NULL DEFAULT -1.5,',
      String.raw`  "a ""b""" text[] DEFAULT '{"it''s","\"",NULL}',`,
      '  PRIMARY KEY ("select", "Row"),',
      '  UNIQUE ("a ""b"""),',
      '  FOREIGN KEY ("Row") REFERENCES "hall"."rows" ("name") ON DELETE CASCADE',
      ");",
    ]);
  });

  it("is written in ReQL", () => {
    expect(optionsOf(createInReql(PLACE, design, { durability: "soft" }).text)).toEqual({
      primary_key: "_key",
      key_columns: ["select", "Row"],
      durability: "soft",
      columns: [{ name: "Row", type: "text", nullable: false }, { name: "select", type: "numeric(8, 2)", nullable: false, default: -1.5 }, { name: 'a "b"', type: "text[]", default: ["it's", '"', null] }],
      unique_keys: [{ name: 'a "b"', columns: ['a "b"'] }],
      foreign_keys: [{ name: "Row", columns: ["Row"], db: "hall", table: "rows", references: ["name"], on_delete: "cascade" }],
    });
    expect(createInReql(PLACE, emptyDesign(), { primary_key: "id" }).text).toBe('r.db("shop").tableCreate("orders", {primary_key: "id"})');
  });

  it("keeps any name and any default as text", () => {
    const PIECES = ['"', "'", "\\", ";", "--", "/*", " ", "\n", "A", "now()", "${1}", "`", ")", "$&", "é"];
    for (let seed = 0; seed < 1000; seed++) {
      const random = new Seeded(seed);
      const [name, text] = [`${random.text(PIECES, 6)}x`, random.text(PIECES, 6)];
      const one = { ...emptyDesign(), columns: [newColumn({ name, defaultKind: "value", defaultText: text })] };
      const [, quotedName = "", literal = ""] = /^CREATE TABLE "shop"\."orders" \(\n {2}"((?:[^"]|"")*)" text DEFAULT '((?:[^']|'')*)'\n\);$/.exec(createInSql(PLACE, one)) ?? [];
      expect([quotedName.replaceAll('""', '"'), literal.replaceAll("''", "'")], `seed ${seed}`).toEqual([name, text]);
      expect(optionsOf(createInReql(PLACE, one, {}).text)["columns"], `seed ${seed}`).toEqual([{ name, type: "text", default: text }]);
    }
  });

  it("is checked first", () => {
    const columns = [newColumn(), newColumn({ name: "a", type: "varchar", size: "1); DROP" }), newColumn({ name: "a", type: "integer", defaultKind: "value", defaultText: "1; DROP" })];
    const problems = problemsOf({ columns, primary: [], uniques: [{ id: newId(), columns: [] }], foreigns: [{ id: newId(), columns: [], target: null, references: [], onDelete: "restrict" }] });
    expect(problems).toEqual([/a name/, /Two columns/, /size of “a”/, /default of “a”/, /unique key/, /foreign key/].map((pattern) => expect.stringMatching(pattern)));
    expect(problemsOf({ ...design, foreigns: design.foreigns.map((key) => ({ ...key, onDelete: "set_null" })) })).toEqual([expect.stringContaining("“Row” must have a value")]);
  });
});

describe("a changed table", () => {
  it("has no statement without a change", () => {
    expect(sqlOf(() => {})).toBe("");
    expect(alterInReql(PLACE, [], ...edited(() => {}))).toBeNull();
  });

  it("is retyped without cutting texts, and without its former default", () => {
    expect(sqlOf((_, column) => void (column("buyer").type = "varchar", column("buyer").size = "2"))).toBe('ALTER COLUMN "buyer" TYPE varchar(2) USING "buyer"::text;');
    expect(sqlOf((_, column) => void Object.assign(column("code"), { name: "n", type: "integer" }))).toBe(
      'ALTER COLUMN "code" DROP DEFAULT; RENAME COLUMN "code" TO "n"; ALTER COLUMN "n" TYPE integer USING "n"::integer, ALTER COLUMN "n" SET DEFAULT 7;',
    );
    expect(sqlOf((_, column) => void Object.assign(column("note"), { type: "text", isRequired: true }))).toBe('ALTER COLUMN "note" TYPE text, ALTER COLUMN "note" SET NOT NULL;');
  });

  it("numbers new rows after the stored ones", () => {
    expect(sqlOf((_, column) => void (column("buyer").defaultKind = "identity"))).toMatch(/ADD GENERATED BY DEFAULT AS IDENTITY; SELECT setval\(.*'buyer'\), max\("buyer"\)\)/);
  });

  it("keeps an enum", () => {
    const table = { ...ORDERS, sql: { columns: { code: { enumeration: { name: "mood" } } } } };
    const [before, after] = edited((_, column) => void (column("code").isRequired = true), table);
    expect(before.columns[1]?.type).toBe("enum mood");
    expect(oneLine(alterInSql(PLACE, {}, before, after))).toBe('ALTER COLUMN "code" SET NOT NULL;');
    expect(optionsOf(alterInReql(PLACE, [], before, after)?.text ?? "")["columns"]).toContainEqual({ ...ORDERS.columns?.[1], nullable: false });
  });

  it("drops keys by the names that SQL knows", () => {
    const dropKeys = (design: Design): Design => ({ ...design, uniques: [], foreigns: [] });
    expect(sqlOf(dropKeys)).toBe('DROP CONSTRAINT "orders_buyer_fkey", DROP CONSTRAINT "orders_code_key";');
    expect(sqlOf(dropKeys, { ...ORDERS, sql: { unique_keys: { code: false }, foreign_keys: { buyer: [] } } })).toBe('DROP INDEX "shop"."code"; DROP CONSTRAINT "buyer";');
  });

  it("keeps what the form does not show", () => {
    const change = (design: Design, column: (name: string) => Column): void => {
      column("at").isRequired = true;
      for (const key of design.foreigns) key.onDelete = "set_null";
    };
    expect(sqlOf(change)).toContain('REFERENCES "shop"."people" ("id") ON DELETE SET NULL ON UPDATE CASCADE;');
    const options = optionsOf(alterInReql(PLACE, ["code", "buyer"], ...edited(change))?.text ?? "");
    expect(Object.keys(options)).toEqual(["columns", "foreign_keys"]);
    expect(options["columns"]).toContainEqual({ ...ORDERS.columns?.[3], nullable: false });
    expect(options["foreign_keys"]).toEqual([{ ...ORDERS.foreign_keys?.[0], on_delete: "set_null" }]);
  });

  it("warns of lost values only", () => {
    expect(lossesOf(...edited((design, column) => withoutColumn(design, column("code").id)))).toEqual(["All values of “code” are deleted."]);
    expect(lossesOf(...edited((design, column) => void (column("code").name = "n", design.columns.push(newColumn({ name: "code" })))))).toEqual([]);
  });

  it("can exchange any names", () => {
    const NAMES = ["a", "a_", "a__", "b", "b_", "c"];
    for (let seed = 0; seed < 500; seed++) {
      const random = new Seeded(seed);
      const some = (): string[] => NAMES.map((name) => [random.below(1000), name] as const).sort(([left], [right]) => left - right).slice(0, 4).map(([, name]) => name);
      const [names, wanted] = [some(), some()];
      const before = { ...emptyDesign(), columns: names.map((name) => newColumn({ name })) };
      const after = { ...before, columns: before.columns.map((column, at) => ({ ...column, name: wanted[at] ?? "" })) };
      for (const [, from = "", to = ""] of alterInSql(PLACE, {}, before, after).matchAll(/RENAME COLUMN "(\w+)" TO "(\w+)"/g)) {
        expect(names, `seed ${seed}`).not.toContain(to);
        names[names.indexOf(from)] = to;
      }
      expect(names, `seed ${seed}`).toEqual(wanted);
    }
  });
});

describe("columns of files", () => {
  const cover = { name: "cover", type: "file", bytes_max: 2_000_001, types: ["image/*"], thumbnails: [64, 256] };
  const pages = { name: "pages", type: "file[]", default: [], bytes_max: 5 * 1024 * 1024 };
  const table: Declarations = { primary_key: "id", columns: [cover, pages] };
  const reqlOf = (edit: Parameters<typeof edited>[0]): unknown => optionsOf(alterInReql(PLACE, [], ...edited(edit, table))?.text ?? "{}")["columns"];

  it("are created with their settings", () => {
    const files = { size: "1.5 MiB", types: "Image/*  application/pdf,", thumbnails: "64 px, 256" };
    const design = { ...emptyDesign(), columns: [newColumn({ name: "a", type: "file[]", files, defaultKind: "empty" }), newColumn({ name: "b", type: "file" }), newColumn({ name: "c", files })] };
    expect(oneLine(createInSql(PLACE, design))).toContain(`"a" file('1536 kB', 'image/*', 'application/pdf', '64px', '256px')[] DEFAULT '{}', "b" file, "c" text )`);
    expect(optionsOf(createInReql(PLACE, design, {}).text)["columns"]).toEqual([
      { name: "a", type: "file[]", default: [], bytes_max: 1_572_864, types: ["image/*", "application/pdf"], thumbnails: [64, 256] },
      { name: "b", type: "file" },
      { name: "c", type: "text" },
    ]);
  });

  it("keep them while other things change", () => {
    expect(sqlOf(() => {}, table)).toBe("");
    expect(sqlOf((_, column) => void (column("cover").isRequired = true), table)).toBe('ALTER COLUMN "cover" SET NOT NULL;');
    expect(reqlOf((_, column) => void (column("pages").defaultKind = "none"))).toEqual([cover, { ...pages, default: undefined }]);
  });

  it("change them without a conversion", () => {
    const edit = (_: Design, column: (name: string) => Column): void => void (column("cover").files.types = "");
    expect(sqlOf(edit, table)).toBe(`ALTER COLUMN "cover" TYPE file('2000001 bytes', '64px', '256px');`);
    expect(reqlOf(edit)).toEqual([{ ...cover, types: undefined }, pages]);
  });

  it("lose their settings with their type", () => {
    const edit = (_: Design, column: (name: string) => Column): void => void (column("cover").type = "jsonb");
    expect(reqlOf(edit)).toEqual([{ name: "cover", type: "jsonb" }, pages]);
  });

  it("refuse unreadable settings, and are no key", () => {
    const column = newColumn({ name: "a", type: "file", files: { size: "big", types: "png", thumbnails: "1.5" } });
    expect(problemsOf({ ...emptyDesign(), columns: [column], primary: [column.id] })).toHaveLength(4);
  });
});

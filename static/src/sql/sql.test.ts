import { expect, test } from "vitest";
import { placeOf } from "../explorer/place";
import { drawnValue, fileOf, keysOf } from "./table";
import { errorBodyOf, languageOf, slotAt } from "./text";

test("the first word decides the language", () => {
  for (const text of ["select 1", "/* a */ (SELECT 1)", "-- a", "begin;"]) expect(languageOf(text), text).toBe("SQL");
  for (const text of ["r.now()", "// select", "const table = 1"]) expect(languageOf(text), text).toBe("ReQL");
  for (const text of ["", "sel", "selected", "[1]"]) expect(languageOf(text), text).toBeNull();
});

test("completion finds the tables of its statement", () => {
  const slot = (text: string) => slotAt(text.replace("|", ""), text.indexOf("|"));
  expect(slot("select * from shop.o|")).toEqual({ begun: "o", qualifier: "shop", tables: null });
  expect(slot("table a; select n| from b join c on true; table d").tables).toEqual(["b", "c"]);
  expect(slot('select o.| from b join shop."Orders" as o').tables).toEqual(['shop."Orders"']);
});

test("positions count characters", () => {
  const text = "select '😀é', nope";
  const place = placeOf(errorBodyOf({ sqlstate: "42703", message: "no", position: 14 }, text), text);
  expect(text.slice(place?.from, place?.to)).toBe("nope");
});

test("files keep the order, repeated names and all digits", async () => {
  const schema = [{ name: "z", data_type: "bigint" }, { name: "1", data_type: "text" }, { name: "z", data_type: "numeric(5,2)" }];
  const result = { schema, rows: [["-9007199254740993", "=a", "1.50"], [null, "", null]], row_count: 2 };
  expect(await fileOf(result, "ndjson").text()).toBe('{"z":-9007199254740993,"1":"=a","z_2":1.50}\n{"z":null,"1":"","z_2":null}\n');
  expect(await fileOf(result, "spreadsheet").text()).toContain('z,1,z\r\n-9007199254740993,\'=a,1.50\r\n,"",\r\n');
  expect(keysOf(["a", "a", "a_2"].map((name) => ({ name, data_type: "text" })))).toEqual(["a", "a_3", "a_2"]);
});

test("charts get times", () => {
  expect(drawnValue("1970-01-02", { name: "a", data_type: "date" })).toMatchObject({ epoch_time: 86_400 });
  expect(drawnValue("1970-01-01 00:00:01.5-02", { name: "a", data_type: "timestamp with time zone" })).toMatchObject({ epoch_time: 7201.5 });
});

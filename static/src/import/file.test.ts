import { describe, expect, it } from "vitest";
import { DETECTED, labelOf, parametersOf, tableNameOf, withAdvice, withOption, withType, type Advice } from "./file";

const advice = (parameter: string, value: string, purpose = ""): Advice => ({ purpose, settings: [{ parameter, value }] });

describe("files to import", () => {
  it("determine the name of a table", () => {
    const files = ["People 2026.csv", "übersicht.json", "?.csv", "sales.csv.gz"];
    expect(files.map((file) => tableNameOf(file))).toEqual(["People_2026", "ubersicht", "imported", "sales"]);
    expect(tableNameOf("Report (final).xlsx", "Q 1")).toBe("Report_final_Q_1");
  });

  it("are read as the server suggests", () => {
    const suggested = [advice("dates", "day-first"), advice("types", "auto,a, b:c:string"), advice("types", "auto,constructor:number")];
    expect(parametersOf(suggested.reduce(withAdvice, DETECTED))).toEqual({ dates: "day-first", types: "auto,a, b:c:string,constructor:number" });
    const open = { purpose: "name them", settings: [{ parameter: "no_header", value: "true" }, { parameter: "custom_header" }] };
    expect(parametersOf(withAdvice(DETECTED, open))).toEqual({ no_header: "true" });
    expect([open, advice("dates", "day-first"), advice("decimal", "comma")].map(labelOf)).toEqual(["Name them…", "Day first", "Decimal comma"]);
  });

  it("lose the choices that no longer fit", () => {
    const chosen = withType(withOption(DETECTED, "header_line", "2"), "a", "number");
    expect(parametersOf(withOption(chosen, "no_header", "true"))).toEqual({ no_header: "true" });
    expect(parametersOf(withOption(chosen, "format", "json"))).toEqual({ format: "json" });
    expect(parametersOf(withType(withOption(chosen, "dates", ""), "a", "auto"))).toEqual({ header_line: "2" });
  });
});

import { expect, it } from "vitest";
import { describeColumnLoss } from "./dependents";

it("names all that goes with a column, and nothing of other columns", () => {
  const table = {
    primary_key: "id",
    checks: [{ name: "positive", function: '(_, row) => row("total").gt(0)' }, { name: "enum state", function: '(_, row) => row("state").eq("total")' }],
    unique_keys: [{ name: "pair", columns: ["state", "total"] }],
  };
  const indexes = [
    { index: "total", query: `indexCreate('total', function(_var1) { return _var1.getField("total"); })` },
    { index: "both", query: `indexCreate('both', function(var1) { return r.expr([var1("state"), var1("total")]); })` },
    { index: "nested", query: `indexCreate('nested', function(var1) { return var1("sums")("total"); })` },
  ];

  const names = describeColumnLoss(table, indexes, "total").map((sentence) => /(\w+) “(.*?)”/.exec(sentence)?.slice(1).join(" "));
  expect(names).toEqual(["of total", "key pair", "check positive", "index total", "index both", "index pair"]);
});

import { describe, expect, it } from "vitest";
import { explanationOf, linesOf, spansOf, type Explanation } from "./reference";
import generated from "./reference.json";

describe("the reference in the completion", () => {
  it("explains a term and its options", async () => {
    const between = await explanationOf("between");
    expect(between?.text[0]).toContain("**less than** `upper`");
    expect(between?.options).toContainEqual(["rightBound", "`'open'`", "`'closed'` includes the upper bound"]);
    expect(between?.example).toContain('// ["Alien","Blade Runner"]');
    expect(await explanationOf("constructor")).toBeUndefined();
  });

  it("shows code and emphasis, and the text of links", () => {
    expect(spansOf("A *key* in [`get`](selecting.md#get), **not `a`** or `b[0](1)`")).toEqual([
      { tag: "span", text: "A " },
      { tag: "em", text: "key" },
      { tag: "span", text: " in " },
      { tag: "code", text: "get" },
      { tag: "span", text: ", " },
      { tag: "strong", text: "not a" },
      { tag: "span", text: " or " },
      { tag: "code", text: "b[0](1)" },
    ]);
    expect(linesOf("* one\ntwo\n* three")).toEqual(["• one two", "• three"]);
  });

  it("leaves no Markdown in any text", () => {
    const all: Explanation[] = Object.values(generated);
    const spans = all.flatMap(({ text, options }) => [...text, ...options.flat()]).flatMap(linesOf).flatMap(spansOf);
    expect(spans.length).toBeGreaterThan(1000);
    expect(spans.filter(({ tag, text }) => tag !== "code" && /[`*|]|\]\(/.test(text))).toEqual([]);
  });
});

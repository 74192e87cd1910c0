import { expect, test } from "vitest";
import { excerpt } from "./excerpt";
import { render } from "./markdown";
import { partAbout } from "./parts";

const html = (markdown: string): string => render("guide/a.md", markdown).trim();

test("HTML of a page is shown as text", () => {
  for (const markdown of ["<script>x()</script>", "<kbd><img/src=x onerror=x()></kbd>", '<kbd onclick="x()">', "<div>\n\n<img src=x>", "# <img src=x>", "![<img src=x>](a.png)"]) {
    expect(html(markdown), markdown).not.toMatch(/<(?:script|img|div|kbd )/);
  }
  expect(html("<kbd>K</kbd><!-- hidden --> `<b>`")).toBe("<p><kbd>K</kbd> <code>&lt;b&gt;</code></p>");
});

test("links lead to pages, to other sites or to the name of a file", () => {
  expect(html("[x](b.md#c)")).toContain('href="#/manual/guide/b.md?at=c"');
  expect(html("[x](../sql.md)")).toContain('href="#/manual/sql.md"');
  expect(html("[x](#c)")).toContain('href="#/manual/guide/a.md?at=c"');
  expect(html("[x](https://example.org/)")).toContain('href="https://example.org/" target="_blank" rel="noreferrer"');
  expect(html("[x](../../k8s/a.yaml)")).toBe('<p>x <span class="soft">(<code>k8s/a.yaml</code> in the sources)</span></p>');
  expect(html("[x](javascript:x())")).toBe("<p>x</p>");
});

test("headings have the anchors of GitHub", () => {
  const ids = html("# A `b`, c\n## Limits\n## Limits").match(/(?<=id="manual-)[^"]*/g);
  expect(ids).toEqual(["a-b-c", "limits", "limits-1"]);
});

test("an excerpt begins shortly before the first word that was found", () => {
  const pieces = excerpt(`${"before ".repeat(30)}*the* [**Index**](a.md) of \`t\`${" after".repeat(60)}`, "a index (");
  expect(pieces.map(({ isFound }) => isFound)).toEqual([false, true, false]);
  expect(pieces.map(({ text }) => text).join("")).toMatch(/^… (before ){8,9}the Index of t( after)+ …$/);
  expect(excerpt("Some text.", "?")).toEqual([{ text: "Some text.", isFound: false }]);
});

test("a place without a part of its own has that of its page", () => {
  expect(partAbout(["tables", "test", "people", "rules"])).toBe("guide/rules.md");
  expect(partAbout(["tables", "test", "rules"])).toBe(partAbout(["tables", "test", "people", "documents"]));
  expect(partAbout(["tables", "test"])).toBe(partAbout(["tables"]));
  expect(partAbout(["constructor"])).toBe("README.md");
});

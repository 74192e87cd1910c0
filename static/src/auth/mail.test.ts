import { expect, it } from "vitest";
import { splitLinks } from "./mail";

it("finds the links of a mail, and keeps all its text", () => {
  const link = "https://app.example.com/#photondb_action=verify&code=a-b_c";
  expect(splitLinks(`Open:\n\n${link}\n\nBye`)).toEqual([
    { text: "Open:\n\n", isLink: false },
    { text: link, isLink: true },
    { text: "\n\nBye", isLink: false },
  ]);
});

it("makes no link of other schemes", () => {
  const text = "javascript:alert(1)//http://example.com/ app://done data:text/html,x http://[";
  const parts = splitLinks(text);
  expect(parts.filter(({ isLink }) => isLink)).toEqual([]);
  expect(parts.map((part) => part.text).join("")).toBe(text);
});

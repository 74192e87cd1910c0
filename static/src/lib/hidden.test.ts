import { expect, it } from "vitest";
import { markHidden } from "./hidden";

const shown = (text: string): string => markHidden(text).map((piece) => piece.text).join("");

it("makes texts look different that HTML would show alike", () => {
  const texts = ["", " ", "  ", "a b", "a\nb", "a\r\nb", "a\tb", "a  b", " a b", "a b ", "a\u00a0b", "a\u2003b", "ab", "a\u200bb", "a\u200db", "a\u202eb", "a\0b"];
  const looks = texts.map((text) => shown(text).replaceAll(/[\s\p{C}]+/gu, " ").trim());
  expect(new Set([...looks, ""]).size).toBe(texts.length + 1);
  expect(shown("x  y ")).toBe("x··y·");
});

it.each(["a b c", "👩‍👩‍👧", "می\u200cخواهم", "<b>↵</b>"])("leaves %s as it is", (text) => expect(markHidden(text)).toEqual([{ text, isMark: false }]));

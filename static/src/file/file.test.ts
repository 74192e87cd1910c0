import { expect, it } from "vitest";
import { columnOf } from "../column/column";
import { parseEntry, printed, textOf } from "../text";
import { previewSources, printFiles, WHOLE_BYTES_MAX } from "./file";

const photo = { id: "019a3c52-7a3e-7b10-8f42-5d6c0e9b1a77", name: 'a, "b"].jpg', type: "image/jpeg", size: 2048, sha256: "9f86d0" };

it("names files with their size", () => {
  expect(printFiles(photo)).toBe('a, "b"].jpg (2.0 KiB)');
  expect(printFiles([{ ...photo, name: "" }, null, { ...photo, name: "c" }])).toBe("2 files (4.0 KiB): unnamed, c");
  expect([null, [], { id: 1 }].map(printFiles)).toEqual([null, null, null]);
});

it("copies the whole value, although a cell shows less", () => {
  for (const [type, value] of [["file", photo], ["file[]", [photo]]] as [string, typeof photo | (typeof photo)[]][]) {
    const column = columnOf({ primary_key: "id", columns: [{ name: "a", type }] }, "a")!;
    expect(printed(column, value).text).toBe('a, "b"].jpg (2.0 KiB)');
    expect(parseEntry(column, textOf(column, value))).toEqual(value);
  }
});

it("previews with a thumbnail, or with a small image itself", () => {
  const sources = (changes: Partial<typeof photo>, thumbnails: number[], side_px = 0) => previewSources({ ...photo, ...changes }, thumbnails, side_px, WHOLE_BYTES_MAX.cell);
  expect(sources({}, [256, 64])).toEqual([64, "original"]);
  expect(sources({ size: 5e6 }, [512, 64, 256], 96)).toEqual([256]);
  expect(sources({ size: 5e6 }, [16, 32], 96)).toEqual([32]);
  expect(sources({ size: 5e6 }, [])).toEqual([]);
  expect(sources({ type: "image/avif" }, [64])).toEqual(["original"]);
  expect(sources({ type: "image/svg+xml" }, [64])).toEqual([]);
});

import { expect, it } from "vitest";
import { formatBytes, formatCount, formatMark, formatMilliseconds, formatNumber, formatSeconds, formatShort, plural } from "./format";

it("keeps figures short", () => {
  expect([0, 0.25, 7, 999, 1000, 12_345, 4_560_000].map(formatShort)).toEqual(["0", "0.3", "7", "999", "1.00k", "12.3k", "4.56M"]);
  expect(formatCount(1234567)).toBe("1,234,567");
  expect([-1234.56789, 0.5, 8544073056].map(formatNumber)).toEqual(["-1,234.5679", "0.5", "8,544,073,056"]);
  expect([0.0000105, 1.5e-9, 0].map(formatNumber)).toEqual(["0.0000105", "1.5E-9", "0"]);
  expect([0.0000105, 2024, 1_000_001].map(formatMark)).toEqual(["0.0000105", "2024", "1.000001M"]);
  expect([0.05, -12_500, 2e9].map(formatMark)).toEqual(["0.05", "-12.5K", "2B"]);
});

it("chooses units", () => {
  expect([0, 512, 1024, 1536, 300 * 1024 ** 2, 2 ** 40].map(formatBytes)).toEqual(["0 B", "512 B", "1.0 KiB", "1.5 KiB", "300 MiB", "1.0 TiB"]);
  expect([0.5, 42, 1500].map(formatMilliseconds)).toEqual(["0.50 ms", "42 ms", "1.5 s"]);
  expect([5, 75, 3720, 90_000].map(formatSeconds)).toEqual(["5.0 s", "1 min", "1 h 2 min", "1 d 1 h"]);
});

it("counts in words", () => {
  expect([plural(1, "row"), plural(2000, "row"), plural(2, "index", "indexes")]).toEqual(["1 row", "2,000 rows", "2 indexes"]);
});

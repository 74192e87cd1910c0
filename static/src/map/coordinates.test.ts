import { expect, it } from "vitest";
import { pointsIn } from "./coordinates";
import { drawingOf } from "./shapes";

it("pairs latitudes with their longitudes", () => {
  const row = { LAT: "1.5", Lng: 2, pickupLatitude: 3, pickupLongitude: 4, end_lon: 6, end_lat: 5, latency: 7, longest: 8 };
  expect(pointsIn(row).map(({ coordinates }) => coordinates)).toEqual([[2, 1.5], [4, 3], [6, 5]]);
});

it("counts the rows without usable coordinates", () => {
  const rows = [[1, 2], [null, 2], ["", ""], [91, 0]].map(([lat = null, lon = null]) => ({ home: { lat, lon } }));
  expect(drawingOf(rows)).toMatchObject({ shapes: [{ row: 0 }], placeless: 2, invalid: 1 });
});

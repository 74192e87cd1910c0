// Reads lengths as people write them, so that they can be compared and indexed.

const MICROMETERS = new Map(
  Object.entries({ mm: 1e3, cm: 1e4, m: 1e6, km: 1e9, in: 25_400, ft: 304_800, yd: 914_400, mi: 1_609_344_000 }),
);
const PART = /\s*(\d+(?:\.\d+)?)\s*([a-z]+)\s*/gy;

function parse(text) {
  const parts = [...text.toLowerCase().matchAll(PART)];
  const isWhole = parts.reduce((length, [part]) => length + part.length, 0) === text.length;
  if (parts.length === 0 || !isWhole) throw new Error("expected a length such as 5 ft 11 in");
  return parts.map(([, amount, unit]) => {
    if (!MICROMETERS.has(unit)) throw new Error("unknown unit");
    return { amount: Number(amount), unit };
  });
}

globalThis.meters = (text) => {
  const micrometers = parse(text).reduce((sum, { amount, unit }) => sum + amount * MICROMETERS.get(unit), 0);
  return Math.round(micrometers) / 1e6;
};

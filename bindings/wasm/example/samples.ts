import type { Database } from "@photondb/wasm";

const PLANETS = [
  { id: "Mercury", kind: "rock", radius_km: 2440, visits: 0 },
  { id: "Venus", kind: "rock", radius_km: 6052, visits: 0 },
  { id: "Earth", kind: "rock", radius_km: 6371, visits: 0 },
  { id: "Mars", kind: "rock", radius_km: 3390, visits: 0 },
  { id: "Jupiter", kind: "gas", radius_km: 69911, visits: 0 },
  { id: "Saturn", kind: "gas", radius_km: 58232, visits: 0 },
  { id: "Uranus", kind: "ice", radius_km: 25362, visits: 0 },
  { id: "Neptune", kind: "ice", radius_km: 24622, visits: 0 },
];

const MOONS = [
  { id: "Phobos", planet: "Mars", discovered: 1877 },
  { id: "Io", planet: "Jupiter", discovered: 1610 },
  { id: "Europa", planet: "Jupiter", discovered: 1610 },
  { id: "Titan", planet: "Saturn", discovered: 1655 },
  { id: "Oberon", planet: "Uranus", discovered: 1787 },
  { id: "Triton", planet: "Neptune", discovered: 1846 },
];

export const QUERIES = {
  Filter: "r.table('planets')\n  .filter(planet => planet('radius_km').lt(6100))\n  .orderBy('radius_km')",
  Index: "r.table('moons').getAll('Jupiter', {index: 'planet'})",
  Group: "r.table('planets').group('kind').avg('radius_km')",
  Join: "r.table('moons')\n  .eqJoin('planet', r.table('planets'))\n  .map(pair => ({moon: pair('left')('id'), orbits: pair('right')('kind')}))",
  Watch: "// Run this, and then an update.\nr.table('planets').changes()",
  Update: "r.table('planets').get('Mars')\n  .update(planet => ({visits: planet('visits').add(1)}))",
};

export async function addSamples(db: Database): Promise<void> {
  for (const [name, rows] of Object.entries({ planets: PLANETS, moons: MOONS })) {
    await db.run("name => r.tableCreate(name)", name);
    await db.run("(name, rows) => r.table(name).insert(rows)", name, rows);
  }
  await db.run("r.table('moons').indexCreate('planet')");
}

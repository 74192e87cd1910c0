/** The number of letters to insert, remove or replace, to get from one text to another. */
function distance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, at) => at);
  for (const letter of from) {
    let left = Infinity;
    row = row.map((above, at, previous) => (left = Math.min(above + 1, left + 1, (previous[at - 1] ?? Infinity) + Number(letter !== to[at - 1]))));
  }
  return row.at(-1) ?? 0;
}

/** Returns the table that an error about a missing one probably means, preferably in the same database. */
export function meantTable(message: string, tables: readonly { db: string; name: string }[]): string | null {
  const [, database, typed] = /^Table `([\w-]+)\.([\w-]+)` does not exist/.exec(message) ?? [];
  if (typed === undefined) return null;
  const [nearest] = tables
    .filter(({ db, name }) => db !== database || name !== typed)
    .map((table) => ({ ...table, edits: distance(typed.toLowerCase(), table.name.toLowerCase()) }))
    .filter(({ edits }) => edits <= Math.ceil(typed.length / 3) && edits < typed.length)
    .sort((left, right) => left.edits - right.edits || Number(right.db === database) - Number(left.db === database));
  return nearest ? `${nearest.db}.${nearest.name}` : null;
}

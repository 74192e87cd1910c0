/**
 * Returns by how many positions most rows of a range have moved. `moved` gives the new position of a row, if it is known.
 * The view follows this median, so that a single row which sorts elsewhere now does not take it along.
 */
export function commonShift(first: number, end: number, moved: (index: number) => number | undefined): number {
  const shifts: number[] = [];
  for (let index = first; index < end; index++) {
    const position = moved(index);
    if (position !== undefined) shifts.push(position - index);
  }
  if (shifts.length < 3) return 0;
  return shifts.sort((left, right) => left - right)[Math.floor(shifts.length / 2)] ?? 0;
}

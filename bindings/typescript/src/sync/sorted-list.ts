/** Items in order. They are kept in chunks, so that a change moves only a few of them. */

/** A chunk is divided at twice this size. */
const CHUNK_ITEMS = 256;

/** The position of the first item that is not before some place. */
export function partitionPoint<T>(items: readonly T[], isBefore: (item: T) => boolean): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBefore(items[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}

export class SortedList<T> {
  /** None is empty. */
  readonly #chunks: T[][] = [];
  readonly #compare: (left: T, right: T) => number;

  constructor(items: T[], compare: (left: T, right: T) => number) {
    this.#compare = compare;
    items.sort(compare);
    for (let at = 0; at < items.length; at += CHUNK_ITEMS) this.#chunks.push(items.slice(at, at + CHUNK_ITEMS));
  }

  add(item: T): void {
    if (this.#chunks.length === 0) return void this.#chunks.push([item]);
    const { number, chunk, at } = this.#find(item);
    chunk.splice(at, 0, item);
    if (chunk.length >= 2 * CHUNK_ITEMS) this.#chunks.splice(number + 1, 0, chunk.splice(CHUNK_ITEMS));
  }

  /** Removes one item that is equal to this one. There must be one. */
  delete(item: T): void {
    const { number, chunk, at } = this.#find(item);
    chunk.splice(at, 1);
    if (chunk.length === 0) this.#chunks.splice(number, 1);
  }

  slice(start: number, end: number): T[] {
    const items: T[] = [];
    let passed = 0;
    for (const chunk of this.#chunks) {
      if (passed >= end) break;
      items.push(...chunk.slice(Math.max(start - passed, 0), end - passed));
      passed += chunk.length;
    }
    return items;
  }

  #find(item: T): { number: number; chunk: T[]; at: number } {
    const isBefore = (other: T): boolean => this.#compare(other, item) < 0;
    const number = Math.min(partitionPoint(this.#chunks, (chunk) => isBefore(chunk.at(-1)!)), this.#chunks.length - 1);
    const chunk = this.#chunks[number]!;
    return { number, chunk, at: partitionPoint(chunk, isBefore) };
  }
}

/** Repeatable random choices, for tests. */
export class Seeded {
  #state: number;

  constructor(seed: number) {
    this.#state = Math.imul(seed + 1, 0x9e3779b1) >>> 0;
  }

  /** Returns a whole number from 0 to `end - 1`. */
  below(end: number): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((this.#state / 2 ** 32) * end);
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T;
  }

  /** Joins up to `count_max` pieces. */
  text(pieces: readonly string[], count_max: number): string {
    return Array.from({ length: this.below(count_max + 1) }, () => this.pick(pieces)).join("");
  }
}

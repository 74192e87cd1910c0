// The interface between PhotonDB and a plugin in AssemblyScript. The name of this file is the module of its import.

declare function fail(address: usize, length: i32): void;

/** Reserves memory for an argument. A plugin exports this function, and never has to free anything. */
export function photon_alloc(length: i32): usize {
  return heap.alloc(length);
}

/** Reads an argument of the type `string` or `json`. */
export function readString(address: usize, length: i32): string {
  return String.UTF8.decodeUnsafe(address, length);
}

/** Packs a result of any type but `number`. */
export function bytesResult(address: usize, length: usize): u64 {
  return ((address as u64) << 32) | (length as u64);
}

/** Packs a result of the type `string` or `json`. */
export function stringResult(text: string): u64 {
  const bytes = String.UTF8.encode(text);
  return bytesResult(changetype<usize>(bytes), bytes.byteLength);
}

/** Ends the call with an error. */
export function failWith(message: string): void {
  const bytes = String.UTF8.encode(message);
  fail(changetype<usize>(bytes), bytes.byteLength);
}

/** Ends the call after a `throw` or a failed check. The build passes this function to the compiler as `abort`. */
export function failAt(message: string | null, file: string | null, line: u32, column: u32): void {
  failWith(`${message === null ? "aborted" : message} (${file === null ? "" : file}:${line}:${column})`);
}

/** The result of an analyzer. */
export class Words {
  private capacity: usize = 1024;
  private records: usize = heap.alloc(1024);
  private length: usize = 0;

  /** Adds a word, which is in the bytes from `start` to `end` of the text. Its term is UTF-8 at an address. */
  add(start: i32, end: i32, term: usize, termLength: i32): void {
    const length = this.length + 12 + termLength;
    if (length > this.capacity) {
      this.capacity = 2 * length;
      this.records = heap.realloc(this.records, this.capacity);
    }
    const record = this.records + this.length;
    store<i32>(record, start);
    store<i32>(record, end, 4);
    store<i32>(record, termLength, 8);
    memory.copy(record + 12, term, termLength);
    this.length = length;
  }

  result(): u64 {
    return bytesResult(this.records, this.length);
  }
}

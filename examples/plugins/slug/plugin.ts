// Turns titles into parts of URLs. Latin letters lose their accents, and all other characters separate words.

import { bytesResult, failWith, readString } from "../photon";

export { photon_alloc } from "../photon";

const ACCENTED = "àáâãäåāăąçćčďđèéêëēėęěğìíîïīıłľñńňòóôõöøōőřśşšșťțùúûüūůűýÿźżž";
const PLAIN = "aaaaaaaaacccddeeeeeeeegiiiiiillnnnoooooooorssssttuuuuuuuyyzzz";
const LIGATURES = "ßæœþ";
const PAIRS = "ssaeoeth";
const HYPHEN: u8 = 0x2d;

export function make(address: usize, length: i32): u64 {
  const title = readString(address, length).toLowerCase();
  const slug = heap.alloc(2 * title.length);
  let end = slug;
  for (let position = 0; position < title.length; position++) {
    const code = title.charCodeAt(position);
    const accented = find(ACCENTED, code);
    const ligature = find(LIGATURES, code);
    if ((code >= 0x61 && code <= 0x7a) || (code >= 0x30 && code <= 0x39)) {
      store<u8>(end++, code);
    } else if (accented >= 0) {
      store<u8>(end++, PLAIN.charCodeAt(accented));
    } else if (ligature >= 0) {
      store<u8>(end++, PAIRS.charCodeAt(2 * ligature));
      store<u8>(end++, PAIRS.charCodeAt(2 * ligature + 1));
    } else if (!isIgnored(code) && end > slug && load<u8>(end - 1) != HYPHEN) {
      store<u8>(end++, HYPHEN);
    }
  }
  if (end == slug) failWith("the title has no Latin letters or digits");
  if (load<u8>(end - 1) == HYPHEN) end--;
  return bytesResult(slug, end - slug);
}

/** The position of a character among letters that are not ASCII, or -1. */
function find(letters: string, code: i32): i32 {
  if (code < 0x80) return -1;
  let position = letters.length - 1;
  while (position >= 0 && letters.charCodeAt(position) != code) position--;
  return position;
}

/** Apostrophes and combining accents do not end a word. */
function isIgnored(code: i32): bool {
  return code == 0x27 || code == 0x2019 || (code >= 0x300 && code <= 0x36f);
}

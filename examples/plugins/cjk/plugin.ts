// An analyzer for Chinese, Japanese and Korean. The words of these scripts are all pairs of neighboring characters, which are
// much rarer than single ones. Runs of ASCII letters and digits are words too. All other characters are ignored.

import { Words } from "../photon";

export { photon_alloc } from "../photon";

export function words(text: usize, length: i32): u64 {
  const found = new Words();
  let start = 0;
  let isPaired = false;
  while (start < length) {
    let end = start + characterBytes(text + start);
    if (isCjk(text + start)) {
      const hasNext = end < length && isCjk(text + end);
      const wordEnd = hasNext ? end + characterBytes(text + end) : end;
      if (hasNext || !isPaired) found.add(start, wordEnd, text + start, wordEnd - start);
      isPaired = hasNext;
    } else if (isAlphanumeric(text + start)) {
      // Bit 5 makes a letter lower case, and is set in all digits.
      for (end = start; end < length && isAlphanumeric(text + end); end++) store<u8>(text + end, load<u8>(text + end) | 0x20);
      found.add(start, end, text + start, end - start);
    }
    start = end;
  }
  return found.result();
}

/** The length of a character in UTF-8. */
function characterBytes(address: usize): i32 {
  const first = load<u8>(address);
  return first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
}

function isAlphanumeric(address: usize): bool {
  const byte = load<u8>(address);
  return (byte >= 0x30 && byte <= 0x39) || ((byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a);
}

function isCjk(address: usize): bool {
  const bytes = characterBytes(address);
  if (bytes < 3) return false;
  let code: i32 = load<u8>(address) & 0x0f;
  for (let next = 1; next < bytes; next++) code = (code << 6) | (load<u8>(address + next) & 0x3f);
  const isKana = code >= 0x3041 && code <= 0x30ff && code != 0x30fb;
  const isHangul = code >= 0xac00 && code <= 0xd7a3;
  const isIdeograph = code == 0x3005 || (code >= 0x3400 && code <= 0x9fff) || (code >= 0x20000 && code <= 0x3ffff);
  return isKana || isHangul || isIdeograph;
}

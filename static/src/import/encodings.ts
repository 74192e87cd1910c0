/** The encodings in which programs commonly save text, with the languages that use them. */
const ENCODINGS = [
  ["windows-1252", "Western European"],
  ["windows-1250", "Central European"],
  ["windows-1251", "Cyrillic"],
  ["windows-1253", "Greek"],
  ["windows-1254", "Turkish"],
  ["windows-1255", "Hebrew"],
  ["windows-1256", "Arabic"],
  ["windows-1257", "Baltic"],
  ["macintosh", "Western European, Mac"],
  ["shift_jis", "Japanese"],
  ["gbk", "Simplified Chinese"],
  ["big5", "Traditional Chinese"],
  ["euc-kr", "Korean"],
] as const;
/** Only these have zero bytes. */
const WIDE_ENCODINGS = [
  ["utf-16le", "Unicode, Windows"],
  ["utf-16be", "Unicode, big-endian"],
] as const;

/** The most bytes of an excerpt on each side of the first one that is not ASCII. */
const CONTEXT_BYTES = 24;
/** No encoding has these bytes within a character. */
const BORDERS = new Set(new TextEncoder().encode(',;"\t\r\n'));

/** An encoding, with a part of a file as it would be read. */
export interface EncodingSample {
  name: string;
  languages: string;
  text: string;
}

/** The first cell of a file that depends on its encoding, in each encoding that can read it. */
export async function encodingSamples(file: Blob): Promise<EncodingSample[]> {
  const excerpt = await firstForeignCell(file);
  return (excerpt.includes(0) ? WIDE_ENCODINGS : ENCODINGS).flatMap(([name, languages]) => {
    try {
      // As a stream, because the excerpt may end within a character.
      return [{ name, languages, text: new TextDecoder(name, { fatal: true }).decode(excerpt, { stream: true }) }];
    } catch {
      return [];
    }
  });
}

async function firstForeignCell(file: Blob): Promise<Uint8Array> {
  const [first, second] = new Uint8Array(await file.slice(0, 2).arrayBuffer());
  const isPacked = first === 0x1f && second === 0x8b;
  const reader = (isPacked ? file.stream().pipeThrough(new DecompressionStream("gzip")) : file.stream()).getReader();
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const at = part.value.findIndex((byte) => byte === 0 || byte > 0x7f);
    if (at >= 0) {
      void reader.cancel();
      return cellAround(part.value, at);
    }
  }
  return new Uint8Array();
}

function cellAround(bytes: Uint8Array, at: number): Uint8Array {
  const head = bytes.subarray(0, 2 * CONTEXT_BYTES);
  if (head.includes(0)) return head;

  const isInside = (position: number): boolean => Math.abs(position - at) <= CONTEXT_BYTES && !BORDERS.has(bytes[position] ?? 0x0a);
  let [start, end] = [at, at];
  while (isInside(start - 1)) start--;
  while (isInside(end)) end++;
  return bytes.subarray(start, end);
}

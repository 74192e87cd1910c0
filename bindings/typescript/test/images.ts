/** Images for the tests of files. */

import { deflateSync } from "node:zlib";

function crc32(bytes: Buffer): number {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  }
  return ~crc >>> 0;
}

const word = (value: number) => Buffer.from([value >>> 24, value >>> 16, value >>> 8, value]);

function chunk(name: string, data: Buffer): Buffer {
  const content = Buffer.concat([Buffer.from(name), data]);
  return Buffer.concat([word(data.length), content, word(crc32(content))]);
}

/** A PNG of a gradient. It is not compressed, so each pixel takes three bytes. */
export function png(width: number, height: number): Buffer<ArrayBuffer> {
  const line = 1 + width * 3;
  const pixels = Buffer.alloc(line * height);
  for (let y = 0; y < height; y++) for (let x = 0; x < width; x++) pixels.set([(x * 255) / width, (y * 255) / height, 200], y * line + 1 + x * 3);
  const header = Buffer.concat([word(width), word(height), Buffer.from([8, 2, 0, 0, 0])]);
  const signature = Buffer.from("89504e470d0a1a0a", "hex");
  return Buffer.concat([signature, chunk("IHDR", header), chunk("IDAT", deflateSync(pixels, { level: 0 })), chunk("IEND", Buffer.alloc(0))]);
}

/** The width and the height of a PNG or a JPEG. */
export function dimensionsOf(image: Buffer): [number, number] {
  if (image[0] === 0x89) return [image.readUInt32BE(16), image.readUInt32BE(20)];
  let at = 2;
  while (![0xc0, 0xc2].includes(image.readUInt8(at + 1))) at += 2 + image.readUInt16BE(at + 2);
  return [image.readUInt16BE(at + 7), image.readUInt16BE(at + 5)];
}

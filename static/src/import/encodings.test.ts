import { describe, expect, it } from "vitest";
import { encodingSamples } from "./encodings";

const file = (text: string): Blob => new Blob([Uint8Array.from(text, (character) => character.charCodeAt(0))]);
const texts = async (blob: Blob): Promise<Record<string, string>> => Object.fromEntries((await encodingSamples(blob)).map(({ name, text }) => [name, text]));

describe("the choice of an encoding", () => {
  it("shows the first cell that depends on it, also in a compressed file", async () => {
    const plain = file(`id;name\n${"1;Ann\n".repeat(100)}2;Paul Erd\xf5s;x\n`);
    const packed = await new Response(plain.stream().pipeThrough(new CompressionStream("gzip"))).blob();
    for (const blob of [plain, packed]) {
      expect(await texts(blob)).toMatchObject({ "windows-1252": "Paul Erdõs", "windows-1250": "Paul Erdős" });
    }
  });

  it("offers only UTF-16 for zero bytes", async () => {
    expect(await texts(file("i\0d\0"))).toEqual({ "utf-16le": "id", "utf-16be": "\u6900\u6400" });
  });
});

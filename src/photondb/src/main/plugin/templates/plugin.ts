// Each function of plugin.json is exported here. A number is an f64, and any other value an address and a length.

import { readString, stringResult } from "./photon";

export { photon_alloc } from "./photon";

export function make(address: usize, length: i32): u64 {
  const title = readString(address, length).toLowerCase();
  const words: string[] = [];
  let start = 0;
  for (let end = 0; end <= title.length; end++) {
    const code = title.charCodeAt(end);
    if ((code >= 0x61 && code <= 0x7a) || (code >= 0x30 && code <= 0x39)) continue;
    if (end > start) words.push(title.substring(start, end));
    start = end + 1;
  }
  if (words.length == 0) throw new Error("the title has no letters or digits");
  return stringResult(words.join("-"));
}

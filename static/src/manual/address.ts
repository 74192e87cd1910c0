import { href } from "../lib/route";

/** Returns the address in this interface of a link such as `guide/rules.md#limits`. */
export function manualAddress(link: string): string {
  const [page = "", anchor] = link.split("#");
  return href(["manual", ...page.split("/")], anchor ? { at: anchor } : {});
}

import { fetchText, request } from "../api/client";

/** A part of a section that a search has found. */
export interface Passage {
  /** The page and the anchor of the section. */
  link: string;
  title: string;
  heading: string;
  text: string;
}

export function fetchPage(name: string): Promise<string> {
  return fetchText(`manual/pages/${name.split("/").map(encodeURIComponent).join("/")}`);
}

export async function search(words: string): Promise<Passage[]> {
  const answer = await request<{ passages: Passage[] }>("GET", `manual/search?${new URLSearchParams({ words })}`);
  return answer.passages;
}

/** A location in the app, stored in the fragment of the URL. */
export interface Route {
  /** `tables`, `database name`, `table name`, ... */
  path: string[];
  parameters: URLSearchParams;
}

/** Values by their names, or pairs of a name and a value if names repeat. */
export type RouteParameters = Record<string, string> | string[][];

export function parseRoute(hash: string): Route {
  const [path = "", parameters = ""] = hash.replace(/^#\/?/, "").split(/\?(.*)/s, 2);
  const decoded = path.split("/").filter(Boolean).map(decode);
  return { path: decoded, parameters: new URLSearchParams(parameters) };
}

export function href(path: string[], parameters: RouteParameters = {}): string {
  const query = new URLSearchParams(parameters).toString();
  return `#/${path.map(encodeURIComponent).join("/")}${query ? `?${query}` : ""}`;
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

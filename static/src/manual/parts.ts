/** The part of the manual about each place of the interface. `*` stands for the database and the name of a table. */
const PARTS: Record<string, string> = {
  dashboard: "guide/admin.md#the-dashboard",
  explorer: "guide/workbench.md#the-explorer",
  tables: "guide/admin.md#tables",
  "tables/*": "guide/workbench.md#the-grid",
  "tables/*/search": "guide/search.md",
  "tables/*/schema": "guide/workbench.md#other-tabs",
  "tables/*/design": "guide/workbench.md#designing-tables",
  "tables/*/series": "guide/series.md",
  "tables/*/map": "guide/workbench.md#other-tabs",
  "tables/*/indexes": "guide/planner.md",
  "tables/*/views": "guide/views.md",
  "tables/*/rules": "guide/rules.md",
  "tables/*/shards": "guide/partitions.md",
  "tables/*/changes": "guide/changefeeds.md",
  "tables/*/api": "guide/workbench.md#from-the-browser-to-your-program",
  "tables/*/settings": "guide/admin.md#tables",
  schema: "guide/schema.md",
  trees: "guide/admin.md#trees",
  users: "guide/operations.md#users",
  auth: "guide/accounts.md",
  "auth/invitations": "guide/accounts.md#invitations",
  "auth/keys": "guide/access.md#api-keys",
  "auth/providers": "guide/providers.md",
  "auth/mail": "guide/accounts.md#mail",
  "auth/templates": "guide/accounts.md#templates-and-languages",
  plugins: "guide/plugins.md",
  jobs: "guide/admin.md#jobs",
  "jobs/slow": "guide/admin.md#slow-queries",
  "jobs/replicas": "guide/replicas.md",
  backups: "guide/admin.md#backups",
  logs: "guide/admin.md#logs",
  settings: "guide/admin.md#settings",
};

/** The page with the table of contents. */
export const INDEX = "README.md";

/** Returns the link into the manual for the path of a route: that of its longest beginning that has one. */
export function partAbout(path: string[]): string {
  const place = path[0] === "tables" && path.length > 2 ? ["tables", "*", ...path.slice(3)] : path;
  for (let length = place.length; length > 0; length -= 1) {
    const key = place.slice(0, length).join("/");
    if (Object.hasOwn(PARTS, key)) return PARTS[key] ?? INDEX;
  }
  return INDEX;
}

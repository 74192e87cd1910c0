// Only the types of this file are checked.

import photondb, { type Database, type TreeEvent } from "photondb";
import r from "rethinkdb";

using db: Database = photondb.open("data", { cacheSize: "1GB" });
await r.table("films").run(await db.connect(r));
for await (const film of await db.cursor<{ year: number }>("r.table('films')")) film.year.toFixed();
db.as(null).tree().watch("/").subscribe((event: TreeEvent) => event.path.length);
// @ts-expect-error A session cannot act as another user.
db.as("token").asUser("admin");
// @ts-expect-error There is no such parameter.
db.tree().get("/", { limit: 1 });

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

const { sync } = photondb.open("replica", { sync: { urls: ["http://localhost:8080"], follow: [], writable: true } });
await sync.wait({ timeoutMs: 5000 });
sync.status().syncedAt?.getTime();
for (const { id, kind } of sync.rejected()) if (kind === "Conflict") sync.dismiss(id);
new photondb.ElkynStore({ mode: "embedded", clusterUrl: "tcp://localhost:9000", paths: ["/users"] }).close();
// @ts-expect-error A replica needs a server.
photondb.open("replica", { sync: { paths: ["/users"] } });

import { createClient, type StoredFile } from "@photondb/sdk";
import { createReplica } from "@photondb/sdk/sync";

export type List = { id: string; name: string; owner: string; shared: boolean };
export type Task = { id: string; list: string; text: string; done: boolean; created: Date; photo?: StoredFile | null };

interface Schema {
  lists: { row: List; key: "id"; indexes: { owner: string }; filled: "owner" };
  members: { row: { id: string; user: string; list: string }; key: "id"; indexes: { user: string }; filled: "user" };
  tasks: { row: Task; key: "id"; indexes: { list: string } };
}

export const r = createClient<Schema>({ urls: import.meta.env["VITE_PHOTONDB_URLS"].split(",") });
// The rules decide which rows of these tables each user gets.
export const local = createReplica(r, { follow: [r.table("lists"), r.table("members"), r.table("tasks")], writable: true });

/** The page to which mails link. `setup.js` has put it into the setting `redirect_urls`. */
export const HOME = `${location.origin}/`;

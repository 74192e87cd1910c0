import type { Client } from "@photondb/sdk";
import { useAuth, useFileUrl, useLive, useMutation, usePages, usePresence, useQuery } from "@photondb/sdk/react";
import { createElement as h, type ReactNode, StrictMode, useEffect, useState } from "react";

function Results({ r }: { r: Client }): ReactNode {
  const live = useLive(r.table("notes").filter((note) => note("n").gt(0)).count());
  const once = useQuery(r.table("notes").count());
  return h("li", { onClick: once.refetch }, `${live.status} ${live.data}, ${once.status} ${once.data}`);
}

function Feed({ r }: { r: Client }): ReactNode {
  const { data = [], hasMore, loadMore } = usePages<{ id: number }>(r.table("feed").orderBy({ index: "id" }), { size: 2 });
  const { status } = usePresence(r.table("readers"), { rows: data.length });
  return h("article", { onClick: loadMore }, `${status}: ${data.map(({ id }) => id).join()}${hasMore ? " and more" : ""}`);
}

/** Records each render in `shown`. */
function FileUrl({ r }: { r: Client }): ReactNode {
  const [file, setFile] = useState<{ id: string } | null>(null);
  const [shown] = useState<unknown[]>([]);
  shown.push({ uid: r.auth.user?.uid, id: file?.id, url: useFileUrl(r, file) });
  useEffect(() => void Object.assign(globalThis, { setFile, shown }), [shown]);
  return null;
}

function Page({ r }: { r: Client }): ReactNode {
  const { user, finishLogin, logInWithProvider, logOut } = useAuth(r);
  const { mutate, error } = useMutation(() => r.table("notes").insert({ id: "one", n: 1 }));
  const rows = useLive(user?.provider === "password" ? r.table("saved").orderBy("id") : null);
  useEffect(() => void finishLogin(), [finishLogin]);
  return h(
    "main",
    null,
    h("h1", null, String(user && user.uid)),
    h("ul", null, h(Results, { r }), h(Results, { r })),
    h("p", null, `${rows.status}: ${rows.data?.map(({ id }) => id).join()}`),
    h("button", { onClick: () => logInWithProvider("mock") }, "Log in"),
    h("button", { onClick: logOut }, "Log out"),
    h("button", { onClick: () => mutate() }, "Write"),
    user?.provider === "guest" && h(Feed, { r }),
    h(FileUrl, { r }),
    h("output", null, error && `${error.kind} ${JSON.stringify(error.values)}`),
  );
}

/** A page that uses all hooks, and two components with equal queries. */
export const pageOf = (r: Client): ReactNode => h(StrictMode, null, h(Page, { r }));

import type { User } from "@photondb/sdk";
import { useLive, useMutation, useSync } from "@photondb/sdk/react";
import { useSyncExternalStore } from "react";
import { Account } from "./Account";
import { AddForm } from "./AddForm";
import { local, r } from "./db";
import { RejectedWrites, SyncStatus } from "./SyncStatus";
import { Tasks } from "./Tasks";

const onHashChange = (listener: () => void) => (addEventListener("hashchange", listener), () => removeEventListener("hashchange", listener));

export function Lists({ user }: { user: User }) {
  const lists = useLive(local.table("lists").orderBy("name"));
  const linked = useSyncExternalStore(onHashChange, () => location.hash.slice(1));
  const list = linked ? lists.data?.find(({ id }) => id === linked) : lists.data?.[0];
  const add = async (name: string) => {
    const id = crypto.randomUUID();
    await local.table("lists").insert({ id, name, owner: user.uid, shared: false }).run();
    return (location.hash = id);
  };
  const content = () => {
    if (linked === "account") return <Account user={user} />;
    if (list) return <Tasks key={list.id} list={list} isOwner={list.owner === user.uid} />;
    if (linked && lists.data) return <Join key={linked} list={linked} />;
    return <><h1>Welcome</h1><p>{lists.data ? "Add your first list to begin." : "Loading your lists…"}</p></>;
  };
  const logOut = () => {
    if (user.email === null && !confirm("A guest cannot log in again. Log out, and lose your lists?")) return;
    void r.auth.logOut().catch(() => {}).finally(() => (location.hash = ""));
  };
  return (
    <div className="app">
      <header>
        <img src="/icon.svg" alt="" width="28" height="28" />
        <strong>To-do lists</strong>
        <SyncStatus />
        <span className="email">{user.email ?? "Guest"}</span>
        <div>
          <button aria-current={linked === "account" ? "page" : undefined} onClick={() => (location.hash = "account")}>Account</button>
          <button onClick={logOut}>Log out</button>
        </div>
      </header>
      <nav aria-label="Lists">
        {lists.data?.map(({ id, name, shared }) => (
          <a key={id} href={`#${id}`} aria-current={id === list?.id ? "page" : undefined}>{name} {shared && <small>Shared</small>}</a>
        ))}
        <AddForm label="New list" add={add} />
      </nav>
      <main className="card">
        <RejectedWrites />
        {lists.status === "failed" && <p role="alert">{lists.error.message}</p>}
        {content()}
      </main>
    </div>
  );
}

function Join({ list }: { list: string }) {
  const joined = useLive(local.table("members").filter({ list }).count());
  const { mutate, error } = useMutation(() => local.table("members").insert({ list }));
  const isWaiting = useSync(local)?.pending;
  if (joined.data && isWaiting) return <><h1>Joining the list</h1><p>It appears when the server has answered.</p></>;
  if (joined.data) return <><h1>This list is not available</h1><p>It is private, or it was deleted.</p></>;
  return (
    <>
      <h1>You have a link to a list</h1>
      <p>Join it to see and change its tasks.</p>
      <button className="primary" onClick={() => mutate()}>Join the list</button>
      {error && <p role="alert">{error.message}</p>}
    </>
  );
}

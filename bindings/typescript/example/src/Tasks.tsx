import type { Query } from "@photondb/sdk";
import { useLive, useMutation, useSync } from "@photondb/sdk/react";
import { AddForm } from "./AddForm";
import { type List, local, r } from "./db";
import { Photo } from "./Photo";

export function Tasks({ list, isOwner }: { list: List; isOwner: boolean }) {
  const inList = local.table("tasks").getAll(list.id, { index: "list" });
  const tasks = useLive(inList.orderBy("created"));
  const pending = new Set(useSync(local)?.outbox.flatMap(({ writes }) => writes.map(({ key }) => key)));
  const { mutate, error } = useMutation((write: Query<unknown>) => write);
  const add = (text: string) => local.table("tasks").insert({ list: list.id, text, done: false, created: r.now() });
  const remove = async () => {
    if (isOwner && !(confirm(`Delete “${list.name}” and its tasks?`) && (await mutate(inList.delete())))) return;
    if (await mutate(isOwner ? local.table("lists").get(list.id).delete() : local.table("members").filter({ list: list.id }).delete())) location.hash = "";
  };
  const share = (shared: boolean) => mutate(local.table("lists").get(list.id).update({ shared }));
  return (
    <>
      <div className="title">
        <h1>{list.name}</h1>
        {isOwner && <label><input type="checkbox" checked={list.shared} onChange={(event) => share(event.target.checked)} /> Shared</label>}
        <button onClick={remove}>{isOwner ? "Delete list" : "Leave list"}</button>
      </div>
      {isOwner && list.shared && (
        <label className="link">Anyone with this link can join <input readOnly value={`${location.origin}/#${list.id}`} onFocus={(event) => event.target.select()} /></label>
      )}
      <AddForm label="New task" add={add} />
      {error && <p role="alert">{error.message}</p>}
      <ul aria-label="Tasks">
        {tasks.data?.map(({ id, text, done, photo }) => (
          <li key={id}>
            <label>
              <input type="checkbox" checked={done} onChange={() => mutate(local.table("tasks").get(id).update({ done: !done }))} />
              <span>{text}</span>
            </label>
            {pending.has(id) && <small>Pending</small>}
            <Photo id={id} text={text} photo={photo} />
            <button aria-label={`Delete ${text}`} onClick={() => mutate(local.table("tasks").get(id).delete())}>×</button>
          </li>
        ))}
      </ul>
      <p>
        {tasks.data ? `${tasks.data.filter(({ done }) => !done).length} of ${tasks.data.length} left` : (tasks.error?.message ?? "Loading…")}
      </p>
    </>
  );
}

import { useFileUrl, useMutation, useSync } from "@photondb/sdk/react";
import { type ChangeEvent, useRef, useState } from "react";
import { local, r, type Task } from "./db";

/** The photo of a task, and a button that chooses another. */
export function Photo({ id, text, photo }: Pick<Task, "id" | "text" | "photo">) {
  const thumbnail = useFileUrl(local, photo, { thumbnail: 96 });
  const original = useFileUrl(local, photo);
  const isOnline = useSync(local)?.state === "live";
  const input = useRef<HTMLInputElement>(null);
  const [progress, setProgress] = useState(0);
  const { mutate, isPending, error } = useMutation(async (file: File) => {
    setProgress(0);
    const options = { table: "tasks", column: "photo", onProgress: (stored: number, total: number) => setProgress(stored / (total || 1)) };
    const photo = await (isOnline ? r.files.upload(file, options) : local.files.add(file));
    return local.table("tasks").get(id).update({ photo }).run();
  });
  const choose = ({ target }: ChangeEvent<HTMLInputElement>) => {
    if (target.files?.[0]) void mutate(target.files[0]);
    target.value = "";
  };
  return (
    <>
      {isPending && <progress aria-label="Upload" value={progress} />}
      {thumbnail && <a href={original} target="_blank"><img src={thumbnail} alt={`Photo of ${text}`} /></a>}
      <input ref={input} type="file" accept="image/*" hidden onChange={choose} />
      <button aria-label={`Choose a photo for ${text}`} disabled={isPending} onClick={() => input.current?.click()}>Photo</button>
      {error && <p role="alert">{error.message}</p>}
    </>
  );
}

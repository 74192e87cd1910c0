import { useSync } from "@photondb/sdk/react";
import type { RejectedWrite } from "@photondb/sdk/sync";
import { type List, local, type Task } from "./db";

export function SyncStatus() {
  const { state, pending = 0, error } = useSync(local) ?? {};
  const text = state === "live" ? (pending ? "Saving" : "Up to date") : state === "denied" ? "Stopped" : error ? "Offline" : "Connecting";
  return <span role="status" className={state} title={error ?? undefined}>{text}{pending > 0 && ` · ${pending} pending`}</span>;
}

function nameOf({ writes: [first] }: RejectedWrite): string {
  const row = (first?.new ?? first?.old) as Partial<List & Task>;
  return row.text ?? row.name ?? "Membership";
}

export function RejectedWrites() {
  return useSync(local)?.rejected.map((write) => (
    <p role="alert" className="rejected" key={write.id}>
      <span><strong>“{nameOf(write)}” was not saved.</strong> {write.message}</span>
      <button onClick={() => local.sync.dismiss(write.id)}>Dismiss</button>
    </p>
  ));
}

import type { AccountSession } from "@photondb/sdk";
import { useMutation } from "@photondb/sdk/react";
import { useEffect, useState } from "react";
import { r } from "./db";

// Each of these also claims to be those after it.
const BROWSERS = Object.entries({ Edg: "Edge", Firefox: "Firefox", Chrome: "Chrome", Safari: "Safari" });
const SYSTEMS = Object.entries({ Android: "Android", iPhone: "iOS", Windows: "Windows", Mac: "macOS", Linux: "Linux" });

function deviceOf({ user_agent }: AccountSession): string {
  const names = [BROWSERS, SYSTEMS].flatMap((known) => known.find(([mark]) => user_agent?.includes(mark))?.[1] ?? []);
  return names.join(" on ") || "Unknown device";
}

const timeOf = (time: string) => new Date(time).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });

export function Sessions() {
  const [sessions, setSessions] = useState<AccountSession[]>([]);
  const { mutate: loadAfter, error } = useMutation(async (change?: Promise<void>) => {
    await change;
    setSessions(await r.auth.sessions());
  });
  useEffect(() => void loadAfter(), [loadAfter]);
  return (
    <section aria-label="Devices">
      <h2>Devices</h2>
      <ul>
        {sessions.map((session) => (
          <li key={session.id}>
            <div>{deviceOf(session)} <small>Last active {timeOf(session.last_used_at)}</small></div>
            {session.current ? <small className="tag">This device</small> : <button onClick={() => loadAfter(r.auth.endSession(session.id))}>End session</button>}
          </li>
        ))}
      </ul>
      {error && <p role="alert">{error.message} <button onClick={() => loadAfter()}>Reload</button></p>}
      {sessions.length > 1 && <button className="plain" onClick={() => loadAfter(r.auth.endOtherSessions())}>End all other sessions</button>}
    </section>
  );
}

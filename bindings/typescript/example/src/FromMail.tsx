import { type MailLink, PhotonError } from "@photondb/sdk";
import { useState, useSyncExternalStore } from "react";
import { r } from "./db";
import { Card, Form, Password } from "./Form";

// The link is read outside of React, because only the first call finds it. An open page is not loaded again for a link.
let opened = r.auth.takeMailLink();
const listeners = new Set<() => void>();
addEventListener("hashchange", () => show(r.auth.takeMailLink()));

function show(link: MailLink | null) {
  opened = link;
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Returns the link in a mail that has led to this page, until the user is done with it. */
export const useMailLink = () => useSyncExternalStore(subscribe, () => opened);

function Verify({ code }: { code: string }) {
  const [confirmed, setConfirmed] = useState<string>();
  // A code counts only with the login or the password of whoever has asked for it.
  const [needsPassword, setNeedsPassword] = useState(!r.auth.user);
  const confirm = async ({ password }: { password?: string }) => {
    try {
      const email = await r.auth.verifyEmail(code, password);
      setConfirmed(email);
      if (password && !r.auth.user) await r.auth.logIn(email, password);
    } catch (error) {
      if (needsPassword || !(error instanceof PhotonError && error.status === 403)) throw error;
      setNeedsPassword(true);
    }
  };
  if (confirmed) {
    return (
      <Card title="Your address is confirmed">
        <p>{confirmed} is the address of your account.</p>
        <button className="primary" onClick={() => show(null)}>Continue</button>
      </Card>
    );
  }
  // This takes a click, because mail scanners open links too.
  return (
    <Card title="Confirm your address">
      <p>{needsPassword ? "Enter the password with which you have asked for this mail." : "Go on only if you have asked for this mail."}</p>
      <Form button="Confirm" action={confirm}>{needsPassword && <Password />}</Form>
      <button onClick={() => show(null)}>Cancel</button>
    </Card>
  );
}

export function FromMail({ link: { action, code } }: { link: MailLink }) {
  if (action === "verify") return <Verify code={code} />;
  return (
    <Card title="Choose a new password">
      <Form button="Save and log in" action={({ password }) => r.auth.resetPassword(code, password).then(() => show(null))}>
        <Password label="New password" isNew />
      </Form>
      <button onClick={() => show(null)}>Cancel</button>
    </Card>
  );
}

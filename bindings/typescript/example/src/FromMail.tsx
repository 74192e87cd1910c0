import type { MailLink } from "@photondb/sdk";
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

export function FromMail({ link: { action, code } }: { link: MailLink }) {
  const [confirmed, setConfirmed] = useState<string>();
  if (confirmed) {
    return (
      <Card title="Your address is confirmed">
        <p>{confirmed} is the address of your account.</p>
        <button className="primary" onClick={() => show(null)}>Continue</button>
      </Card>
    );
  }
  if (action === "verify") {
    // This takes a click, because mail scanners open links too.
    return (
      <Card title="Confirm your address">
        <p>Go on only if you have asked for this mail.</p>
        <Form button="Confirm" action={async () => setConfirmed(await r.auth.verifyEmail(code))} />
        <button onClick={() => show(null)}>Cancel</button>
      </Card>
    );
  }
  return (
    <Card title="Choose a new password">
      <Form button="Save and log in" action={({ password }) => r.auth.resetPassword(code, password).then(() => show(null))}>
        <Password label="New password" isNew />
      </Form>
      <button onClick={() => show(null)}>Cancel</button>
    </Card>
  );
}

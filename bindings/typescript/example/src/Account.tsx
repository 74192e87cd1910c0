import type { User } from "@photondb/sdk";
import { useState } from "react";
import { HOME, r } from "./db";
import { Email, Form, Password } from "./Form";
import { Sessions } from "./Sessions";

const sentTo = (email: string | null) => `Open the link that we have sent to ${email}.`;

export function Account({ user }: { user: User }) {
  const isGuest = user.email === null;
  // A new password ends the other sessions, so their list is loaded again.
  const [passwords, setPasswords] = useState(0);
  const changePassword = async ({ current, password }: { current: string; password: string }) => {
    await r.auth.changePassword(current, password);
    setPasswords(passwords + 1);
    return "Your password has changed. Other devices are logged out.";
  };
  return (
    <div className="account">
      <h1>Your account</h1>
      {isGuest ? <Upgrade /> : (
        <>
          <Address user={user} />
          <section aria-label="Password">
            <h2>Password</h2>
            <Form button="Change password" look="plain" action={changePassword}>
              <Password label="Current password" name="current" />
              <Password label="New password" isNew />
            </Form>
          </section>
          <Sessions key={passwords} />
        </>
      )}
      <section aria-label="Deletion">
        <h2>Delete your account</h2>
        <p>This erases your lists and their tasks, also for those with whom you share them. It cannot be undone.</p>
        <Form button="Delete account" look="danger" action={({ password }) => deleteAccount(user, password)}>{!isGuest && <Password />}</Form>
      </section>
    </div>
  );
}

function Upgrade() {
  const upgrade = async ({ email, password }: { email: string; password: string }) => {
    if (!(await r.auth.upgradeGuest(email, password, HOME))) return sentTo(email);
  };
  return (
    <section aria-label="Sign-up">
      <h2>Keep your lists</h2>
      <p>You are a guest, so only this browser can open your lists. Sign up to keep them.</p>
      <Form button="Sign up" action={upgrade}>
        <Email />
        <Password isNew />
      </Form>
    </section>
  );
}

function Address({ user }: { user: User }) {
  const change = async ({ email, password }: { email: string; password: string }) => {
    return (await r.auth.changeEmail(email, password, HOME)) ? "Your address has changed." : sentTo(email);
  };
  return (
    <section aria-label="Address">
      <h2>Email address</h2>
      <p>{user.email} {user.email_verified ? <small className="tag good">Verified</small> : <small className="tag">Not verified</small>}</p>
      {!user.email_verified && (
        <Form key={user.email} button="Send the link again" look="plain" action={() => r.auth.sendVerification(HOME).then(() => sentTo(user.email))} />
      )}
      <Form button="Change address" look="plain" action={change}>
        <Email label="New address" />
        <Password />
      </Form>
    </section>
  );
}

async function deleteAccount({ uid, email }: User, password: string | undefined) {
  if (!confirm("Delete your account and your lists for good?")) return;
  // The server erases only rows with an owner, which tasks do not have. The login checks the password before they are deleted.
  if (email && password) await r.auth.logIn(email, password);
  for (const list of await r.table("lists").getAll(uid, { index: "owner" }).run()) {
    await r.table("tasks").getAll(list.id, { index: "list" }).delete().run();
  }
  await r.auth.deleteAccount(password);
  location.hash = "";
}

import { VERIFICATION_REQUIRED } from "@photondb/sdk";
import { useMutation } from "@photondb/sdk/react";
import { type ReactNode, type SubmitEvent, useState } from "react";

interface Props {
  button: string;
  look?: "primary" | "plain" | "danger";
  /** Gets the fields by their names, and may return a message for the user. */
  action(fields: Record<"email" | "password" | "current", string>): Promise<string | void>;
  children?: ReactNode;
}

/** A form that shows the outcome of its action, and keeps its fields after a failure. */
export function Form({ button, look = "primary", action, children }: Props) {
  const [message, setMessage] = useState("");
  const { mutate, error, isPending } = useMutation(async (form: HTMLFormElement) => {
    setMessage("");
    const fields = Object.fromEntries(new FormData(form)) as Record<string, string>;
    setMessage((await action(fields)) ?? "");
    form.reset();
  });
  const submit = (event: SubmitEvent<HTMLFormElement>) => {
    event.preventDefault();
    void mutate(event.currentTarget);
  };
  const isWaitingForMail = error?.kind === VERIFICATION_REQUIRED;
  return (
    <form className="fields" onSubmit={submit}>
      {children}
      {error && <p role="alert" className={isWaitingForMail ? "notice" : undefined}>{error.message}</p>}
      {message && <p role="alert" className="notice">{message}</p>}
      <button className={look} disabled={isPending}>{button}</button>
    </form>
  );
}

export function Email({ label = "Email" }) {
  return <label>{label} <input name="email" type="email" autoComplete="email" required /></label>;
}

export function Password({ label = "Password", name = "password", isNew = false }) {
  return (
    <label>
      {label} <input name={name} type="password" minLength={isNew ? 8 : undefined} autoComplete={isNew ? "new-password" : "current-password"} required />
    </label>
  );
}

/** A page that has only one card. */
export function Card({ title, children }: { title: string; children: ReactNode }) {
  return (
    <main className="login">
      <div className="card">
        <img src="/icon.svg" alt="" width="40" height="40" />
        <h1>{title}</h1>
        {children}
      </div>
    </main>
  );
}

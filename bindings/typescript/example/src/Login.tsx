import { useState } from "react";
import { HOME, r } from "./db";
import { Card, Email, Form, Password } from "./Form";

export function Login() {
  const [step, setStep] = useState<"logIn" | "signUp" | "forgot">("logIn");
  if (step === "signUp") {
    return (
      <Card key={step} title="Create your account">
        <Form button="Sign up" action={async ({ email, password }) => void (await r.auth.signUp(email, password, HOME))}>
          <Email />
          <Password isNew />
        </Form>
        <button onClick={() => setStep("logIn")}>I have an account</button>
      </Card>
    );
  }
  if (step === "forgot") {
    const send = async ({ email }: { email: string }) => {
      await r.auth.sendPasswordReset(email, HOME);
      return `If ${email} has an account, a link is on its way.`;
    };
    return (
      <Card key={step} title="Reset your password">
        <Form button="Send me a link" action={send}><Email /></Form>
        <button onClick={() => setStep("logIn")}>Back to the login</button>
      </Card>
    );
  }
  return (
    <Card key={step} title="Log in to your lists">
      <Form button="Log in" action={async ({ email, password }) => void (await r.auth.logIn(email, password))}>
        <Email />
        <Password />
      </Form>
      <Form button="Try it as a guest" look="plain" action={async () => void (await r.auth.logInAsGuest())} />
      <div className="choices">
        <button onClick={() => setStep("signUp")}>Create an account</button>
        <button onClick={() => setStep("forgot")}>Forgot password?</button>
      </div>
    </Card>
  );
}

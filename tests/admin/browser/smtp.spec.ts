import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import { serverTest as test } from "./servers";
import { expect, expectComplaint, open, press } from "./support";

/** A mail server that offers a login only after STARTTLS, and takes no mail without one. */
class Postbox {
  password = "p@ss word";
  readonly recipients: string[] = [];
  readonly listener: Server = createServer((socket) => {
    socket.write("220 postbox\r\n");
    this.#converse(socket);
  });

  constructor(readonly secureContext: SecureContext) {}

  #converse(socket: Socket): void {
    const isSecure = socket instanceof TLSSocket;
    const lines = createInterface({ input: socket, crlfDelay: Infinity }).on("error", () => socket.destroy());
    const say = (reply: string): unknown => socket.write(`${reply}\r\n`);
    let state: "anonymous" | "known" | "receiving" = "anonymous";
    let recipient = "";

    lines.on("line", (line) => {
      const [verb, , credentials = ""] = line.split(" ");
      if (state === "receiving") {
        if (line !== ".") return;
        state = "known";
        this.recipients.push(recipient);
        say("250 Queued");
      } else if (verb === "EHLO") {
        say(`250-postbox\r\n250 ${isSecure ? "AUTH PLAIN" : "STARTTLS"}`);
      } else if (verb === "STARTTLS") {
        lines.close();
        say("220 Go ahead");
        this.#converse(new TLSSocket(socket, { isServer: true, secureContext: this.secureContext }));
      } else if (verb === "AUTH" && isSecure) {
        state = atob(credentials) === `\0shop\0${this.password}` ? "known" : "anonymous";
        say(state === "known" ? "235 Welcome" : "535 Wrong password");
      } else if (verb === "QUIT") {
        socket.end("221 Bye\r\n");
      } else if (state === "anonymous") {
        say("530 Log in first");
      } else {
        if (verb === "RCPT") recipient = /<(.*)>/.exec(line)?.[1] ?? "";
        if (verb === "DATA") state = "receiving";
        say(verb === "DATA" ? "354 Go ahead" : "250 OK");
      }
    });
  }
}

test("mail is sent with STARTTLS and a login, and a refused login is explained", async ({ page, server, folder }) => {
  const [key, certificate] = [join(folder, "key.pem"), join(folder, "certificate.pem")];
  const identity = ["-subj", "/CN=postbox", "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"];
  execFileSync("openssl", ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate, ...identity], { stdio: "ignore" });
  const postbox = new Postbox(createSecureContext({ key: readFileSync(key), cert: readFileSync(certificate) }));
  await once(postbox.listener.listen(0, "127.0.0.1").unref(), "listening");
  const url = `smtp://shop:p%40ss%20word@127.0.0.1:${(postbox.listener.address() as AddressInfo).port}?tls=required`;
  await server.start(["--smtp-url", url, "--mail-from", "no-reply@example.com"], { SSL_CERT_FILE: certificate });

  const sendTo = async (address: string): Promise<void> => {
    await press(page, "Send a test mail");
    await page.getByLabel("E-mail address").fill(address);
    await press(page, "Send");
  };
  await open(page, "auth/mail");
  await sendTo("ann@example.com");
  await expect(page.getByText("The mail server has accepted the mail.")).toBeVisible();

  postbox.password = "another one";
  expectComplaint(/status of [45]\d\d/);
  await sendTo("bob@example.com");
  await expect(page.getByRole("dialog").locator('[data-outcome="failed"]')).toContainText("Wrong password");
  expect(await page.content()).not.toMatch(/p@ss|p%40ss/);
  expect(postbox.recipients).toEqual(["ann@example.com"]);
});

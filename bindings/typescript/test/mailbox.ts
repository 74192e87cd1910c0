/** An SMTP server on the loopback address, which keeps what it receives. */

import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { simpleParser } from "mailparser";
import { SMTPServer } from "smtp-server";

const PATIENCE_MS = 90_000;

export class Mailbox {
  /** The flags with which a server sends its mail here. */
  flags: string[] = [];
  readonly #unread: { to: string; text: string }[] = [];
  readonly #server = new SMTPServer({
    disabledCommands: ["AUTH", "STARTTLS"],
    disableReverseLookup: true,
    closeTimeout: 100,
    onData: (stream, { envelope }, done) => {
      simpleParser(stream).then(({ text = "" }) => {
        for (const { address } of envelope.rcptTo) this.#unread.push({ to: address, text });
        done();
      }, done);
    },
  });

  async start(): Promise<this> {
    // A server that is killed resets its connection.
    this.#server.on("error", () => {});
    const listener = this.#server.listen(0, "127.0.0.1");
    await once(listener, "listening");
    this.flags = ["--smtp-url", `smtp://127.0.0.1:${(listener.address() as AddressInfo).port}`, "--mail-from", "Lists <no-reply@example.com>"];
    return this;
  }

  /** Waits for an unread mail to an address, and returns its link. */
  link(to: string, action: "verify" | "reset" | "login"): Promise<string> {
    return this.#take(to, new RegExp(`(\\S+#photondb_action=${action}&\\S+)`));
  }

  /** Waits for an unread mail that has a code in place of a link. */
  code(to: string): Promise<string> {
    return this.#take(to, /^Code: (\S+)/m);
  }

  stop(): Promise<void> {
    return new Promise((resolve) => this.#server.close(resolve));
  }

  async #take(to: string, pattern: RegExp): Promise<string> {
    for (const deadline = Date.now() + PATIENCE_MS; Date.now() < deadline; await pause(20)) {
      const index = this.#unread.findIndex((mail) => mail.to === to && pattern.test(mail.text));
      if (index >= 0) return pattern.exec(this.#unread.splice(index, 1)[0]!.text)![1]!;
    }
    throw new Error(`No mail to ${to} matches ${pattern}. The unread ones are ${JSON.stringify(this.#unread)}.`);
  }
}

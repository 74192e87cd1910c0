import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import { type Client, type ClientOptions, createClient, type LiveOptions, type LiveQuery, type LiveState, type PhotonError } from "../src/index.js";
import { Relay, Server } from "./servers.js";

/** Returns a server that runs during the tests of a file. */
export function useServer(): Server {
  const server = new Server();
  beforeAll(() => server.start().then(() => {}));
  afterAll(() => server.remove());
  return server;
}

/** Returns a server that has not started, and the options with which commands reach it. */
export async function newServer() {
  const listener = createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  const port = String((listener.address() as AddressInfo).port);
  listener.close();
  const server = new Server();
  onTestFinished(() => server.remove());
  return { server, start: (...flags: string[]) => server.start("--driver-port", port, ...flags), connect: ["--connect", `127.0.0.1:${port}`] };
}

/** Returns a client that is closed after the test. Its timeout suits a busy machine. */
export function clientOf({ url }: { url: string }, options: Partial<ClientOptions> = {}): Client {
  const client = createClient({ urls: url, timeoutMs: 120_000, ...options });
  onTestFinished(() => client.close());
  return client;
}

export async function relayTo(server: Server): Promise<Relay> {
  const relay = await new Relay(server).start();
  onTestFinished(() => relay.stop());
  return relay;
}

/** Subscribes to a query, and records its states. */
export function watch<T>(query: LiveQuery<T>, options?: LiveOptions) {
  const live = query.live(options);
  const states: LiveState<T>[] = [];
  const stop = live.subscribe((state) => states.push(state));
  /** Waits until the query has this result and this status. */
  const shows = (data: unknown, status = "live") => expect.poll(() => ({ ...live.state, ...(status === "live" ? {} : { error: undefined }) })).toEqual({ status, data });
  return { live, states, stop, shows };
}

/** Returns the error of a promise that must fail. */
export function failureOf(promise: Promise<unknown>): Promise<PhotonError> {
  return promise.then(
    (value) => expect.unreachable(`The result is ${JSON.stringify(value)}.`),
    (error: PhotonError) => error,
  );
}

/** Returns a function that yields the same numbers below its argument in every run. */
export function seeded(seed: number): (below: number) => number {
  return (below) => (seed = (seed * 48_271) % 2_147_483_647) % below;
}

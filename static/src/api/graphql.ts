import { addressOf, postJson } from "./client";
import type { Json } from "./types";

export interface GraphqlRequest {
  query: string;
  variables?: Json;
}

export interface GraphqlError {
  message: string;
  locations?: { line: number; column: number }[];
  extensions?: { code: string };
}

export interface GraphqlAnswer<T = Json> {
  data?: T | null;
  errors?: GraphqlError[];
}

type Message = { type: "connection_ack" } | { type: "next"; payload: GraphqlAnswer } | { type: "error"; payload: GraphqlError[] };

const pathOf = (database: string): string => `graphql/${encodeURIComponent(database)}`;

/** Runs a query or a mutation. Its errors are part of the answer, whatever the status. */
export async function runGraphql<T = Json>(request: GraphqlRequest, database: string, signal?: AbortSignal): Promise<GraphqlAnswer<T>> {
  const response = await postJson(pathOf(database), request, signal);
  const answer = (await response.json().catch(() => ({}))) as GraphqlAnswer<T>;
  if (!answer.data && !answer.errors) throw new Error(`The server has answered with the status ${response.status}.`);
  return answer;
}

/** Follows a subscription until the signal aborts it. An answer without data is the last one. */
export function subscribe(request: GraphqlRequest, database: string, signal: AbortSignal, onAnswer: (answer: GraphqlAnswer) => void): void {
  const socket = new WebSocket(addressOf(pathOf(database)).href.replace(/^http/, "ws"), "graphql-transport-ws");
  const receive = (message: Message): void => {
    if (message.type === "connection_ack") socket.send(JSON.stringify({ id: "1", type: "subscribe", payload: request }));
    else if (message.type === "next") onAnswer(message.payload);
    else if (message.type === "error") onAnswer({ errors: message.payload });
  };
  socket.addEventListener("open", () => socket.send(JSON.stringify({ type: "connection_init" })), { signal });
  socket.addEventListener("message", ({ data }) => receive(JSON.parse(data as string) as Message), { signal });
  socket.addEventListener("close", ({ reason }) => onAnswer({ errors: [{ message: reason || "The connection to the server was lost." }] }), { signal });
  signal.addEventListener("abort", () => socket.close(1000));
}

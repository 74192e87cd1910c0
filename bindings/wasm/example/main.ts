import { Cursor, type Database, open, type Subscription } from "@photondb/wasm";

import { addSamples, QUERIES } from "./samples.js";
import * as storage from "./storage.js";

/** More text makes the page slow. */
const CHARACTERS_MAX = 50_000;

const element = (id: string) => document.getElementById(id) as HTMLElement;
const editor = element("query") as HTMLTextAreaElement;
const actions = element("actions") as HTMLFieldSetElement;
let db: Database | undefined;
let feed: Subscription | undefined;

function show(id: string, text: string, isError = false): void {
  element(id).textContent = text.length > CHARACTERS_MAX ? `${text.slice(0, CHARACTERS_MAX)}\n… (shortened)` : text;
  element(id).classList.toggle("error", isError);
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Runs one action at a time, and shows the status that it returns. */
async function act(action: () => Promise<string>): Promise<void> {
  actions.disabled = true;
  show("status", "Working…");
  show("status", await action().catch((error) => `Not saved: ${messageOf(error)}`));
  actions.disabled = false;
}

function stopFeed(): void {
  feed?.unsubscribe();
  element("feed").hidden = true;
}

function watch(cursor: Cursor<unknown>): string {
  stopFeed();
  show("changes", "");
  element("feed").hidden = false;
  feed = cursor.subscribe(
    (change) => show("changes", `${JSON.stringify(change, null, 2)}\n${element("changes").textContent}`),
    (error) => show("changes", messageOf(error), true),
  );
  return "The changefeed stays open while you run other queries.";
}

async function start(): Promise<string> {
  const bytes = await storage.load();
  db = await open(bytes, { timeoutMs: 10_000 });
  if (!bytes) await addSamples(db);
  return bytes ? "Ready, with your saved data." : "Ready, with the tables planets and moons.";
}

async function run(): Promise<string> {
  if (!db) return start();
  const began = performance.now();
  try {
    const result = await db.run(editor.value);
    show("result", result instanceof Cursor ? watch(result) : JSON.stringify(result, null, 2));
  } catch (error) {
    show("result", messageOf(error), true);
  }
  const elapsedMs = Math.round(performance.now() - began);
  // A failed query may have written, too.
  await storage.save(await db.export());
  return `${elapsedMs} ms. Saved.`;
}

async function reset(): Promise<string> {
  stopFeed();
  show("result", "");
  db?.close();
  db = undefined;
  await storage.clear();
  return start();
}

for (const [name, query] of Object.entries(QUERIES)) {
  const button = element("samples").appendChild(document.createElement("button"));
  button.textContent = name;
  button.addEventListener("click", () => {
    editor.value = query;
    editor.focus();
  });
}
editor.value = QUERIES.Filter;
editor.addEventListener("keydown", (event) => {
  if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) element("run").click();
});
element("run").addEventListener("click", () => act(run));
element("stop").addEventListener("click", stopFeed);
element("reset").addEventListener("click", () => confirm("Replace all data with the samples?") && act(reset));
show("status", "Waiting for other tabs of this page to close…");
storage.lock().then(
  () => act(start),
  (error) => show("status", messageOf(error)),
);

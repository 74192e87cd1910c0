/** Tries a form with what goes wrong in practice: a double click, a lost answer, a stopped server and a second user. */

import type { Locator, Page, Request, Route } from "@playwright/test";
import { expect, expectComplaint, test } from "./support";

/** A form under test. Each mishap gets a `name` of its own, for what the form creates, changes or deletes. */
export interface Form {
  /** The beginning of these names. */
  prefix: string;
  /** Creates what the form needs, before the page is loaded. */
  prepare?: (name: string) => Promise<unknown>;
  /** Opens the form and fills it in. Returns the button that submits it. */
  fill: (name: string) => Promise<Locator>;
  /** Asks the server how often the form has had its effect. */
  count: (name: string) => Promise<unknown>;
  /** What a second user does while the form is open. */
  rival: {
    act: (name: string) => Promise<unknown>;
    /** What the page says when the form is submitted then. Without it, the form must succeed. */
    refusal?: RegExp;
    /** Checks that the second user's work is still there. */
    expectKept?: (name: string) => Promise<unknown>;
  };
  /** Whether pressing the button again is a new action by design, such as another backup. */
  isRepeatable?: boolean;
  /** Recognizes the form's writes, if the usual rule does not. */
  isWrite?: (request: Request) => boolean;
}

const API = /\/api\//;
const WRITING_TERM = /\.(insert|update|replace|delete|grant|reconfigure|setWriteHook|\w+(Create|Drop|Rename))\(/;
const WRITING_STATEMENT = /\b(INSERT|UPDATE|DELETE|CREATE|ALTER|DROP)\b/;
const READING_ROUTE = /\/(preview|parse|children|simulate|diff|cursors\/.*)$/;

function isUsualWrite(request: Request): boolean {
  const { pathname } = new URL(request.url());
  if (request.method() === "GET" || !API.test(pathname) || READING_ROUTE.test(pathname)) return false;
  if (pathname.endsWith("/api/query")) return WRITING_TERM.test(request.postData() ?? "");
  if (pathname.endsWith("/api/sql")) return WRITING_STATEMENT.test(request.postData() ?? "");
  return true;
}

/** The notices and toasts that report an outcome. */
export const outcomes = (page: Page, outcome: "done" | "failed" | "unknown"): Locator => page.locator(`[data-outcome="${outcome}"]`);

/** A button of the open dialog. */
export const dialogButton = (page: Page, name: string): Locator => page.getByRole("dialog").getByRole("button", { name, exact: true });

/** Lets the server carry out the next write, and drops its answer. */
export async function loseNextAnswer(page: Page, isWrite = isUsualWrite): Promise<void> {
  expectComplaint(/ERR_CONNECTION_RESET/);
  let isLost = false;
  await page.route(API, async (route) => {
    if (isLost || !isWrite(route.request())) return route.fallback();
    isLost = true;
    await route.fetch();
    return route.abort("connectionreset");
  });
}

/** Refuses all requests, as the port of a stopped server does. Returns the function that ends this. */
export async function stopServer(page: Page): Promise<() => Promise<void>> {
  expectComplaint(/ERR_CONNECTION_REFUSED/);
  const refuse = (route: Route): Promise<void> => route.abort("connectionrefused");
  await page.route(API, refuse);
  return () => page.unroute(API, refuse);
}

interface Trial {
  page: Page;
  form: Form;
  name: string;
  button: Locator;
  isWrite: (request: Request) => boolean;
}

const expectCount = ({ form, name }: Trial, count: number): Promise<void> => expect.poll(() => form.count(name), `the effects on ${name}`).toBe(count);

/** Waits until the page has drawn the answers that it has, and has had the time to send further requests. */
const rest = (page: Page): Promise<void> => page.waitForTimeout(300);

async function doubleClick(trial: Trial): Promise<void> {
  const { page, button, isWrite } = trial;
  const sent: string[] = [];
  const record = (request: Request): unknown => isWrite(request) && sent.push(`${request.method()} ${request.url()} ${request.postData()}`);
  page.on("request", record);
  await button.dblclick();
  await expectCount(trial, 1);

  // On a fast server, the next click of a series comes after the answer.
  await page.mouse.down({ clickCount: 3 });
  await page.mouse.up({ clickCount: 3 });
  await rest(page);
  page.off("request", record);
  expect(sent, "no write is sent twice").toEqual([...new Set(sent)]);
  await expect(outcomes(page, "failed")).toHaveCount(0);
  await expectCount(trial, 1);
}

async function lostAnswer(trial: Trial): Promise<void> {
  const { page, form, button, isWrite } = trial;
  await loseNextAnswer(page, isWrite);
  await button.click();
  await expect(outcomes(page, "unknown").first()).toBeVisible();
  await expect(outcomes(page, "failed")).toHaveCount(0);

  // The button goes away if the page learns by itself that the work is done.
  if (!form.isRepeatable && (await button.isVisible()) && (await button.isEnabled())) await button.click({ timeout: 2_000 }).catch(() => null);
  await rest(page);
  await expectCount(trial, 1);
  await expect(outcomes(page, "failed")).toHaveCount(0);
}

async function stoppedServer(trial: Trial): Promise<void> {
  const { page, button } = trial;
  const restart = await stopServer(page);
  await button.click();
  // A browser does not say whether a request has left, so the outcome of a write is unknown here, too.
  await expect(outcomes(page, "unknown").or(outcomes(page, "failed")).first()).toBeVisible();
  await expect(outcomes(page, "done")).toHaveCount(0);
  await expectCount(trial, 0);

  // The form still has what was typed.
  await restart();
  await button.click();
  await expectCount(trial, 1);
}

async function secondUser(trial: Trial): Promise<void> {
  const { page, form, name, button } = trial;
  const { act, refusal, expectKept } = form.rival;
  expectComplaint(/status of 4\d\d/);
  await act(name);
  await button.click();
  if (refusal) await expect(page.getByRole("alert").or(outcomes(page, "failed")).filter({ hasText: refusal }).first()).toBeVisible();
  else await expectCount(trial, 1);
  await expectKept?.(name);
}

const MISHAPS = { twice: doubleClick, lost: lostAnswer, stopped: stoppedServer, rival: secondUser };

/** Submits a form once with each mishap, each time on a freshly loaded page. */
export async function tryMishaps(page: Page, form: Form): Promise<void> {
  // A repetition after a lost answer may be refused.
  expectComplaint(/status of 4\d\d/);
  const leave = (dialog: { accept: () => Promise<void> }): Promise<void> => dialog.accept();
  page.on("dialog", leave);
  for (const [suffix, mishap] of Object.entries(MISHAPS)) {
    const name = `${form.prefix}_${suffix}`;
    await test.step(name, async () => {
      await page.goto("about:blank");
      await form.prepare?.(name);
      const button = await form.fill(name);
      await expect(button).toBeVisible();
      await mishap({ page, form, name, button, isWrite: form.isWrite ?? isUsualWrite });
    });
  }
  page.off("dialog", leave);
}

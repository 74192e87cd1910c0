import { messageOf } from "../api/client";
import { Query } from "../api/reql";
import { PhotonError } from "../api/sdk";
import type { Operation } from "../api/plan";
import { explain } from "../api/socket";
import type { QueryOptions } from "../api/types";
import { mayOverwrite } from "./losses";
import { fetchWrites, type Stoppable } from "./remains";
import { QueryRun } from "./run.svelte";
import { locate, type Statement } from "./statements";
import { warningOfPlans, type Warning } from "./warning";

export interface ScriptRequest {
  script: string;
  statements: Statement[];
  options: QueryOptions;
  /** The user as whom the statements run, or an empty text. */
  as: string;
  /** Asks whether whole tables may be deleted or changed, if any would be. */
  confirm: (warning: Warning) => Promise<boolean>;
}

/** Statements of ReQL that run one after the other, and their results. */
export class ScriptRun implements Stoppable {
  /** The text that contains the statements. */
  text = $state("");
  steps = $state.raw<{ statement: Statement; run: QueryRun }[]>([]);
  /** The position of the statement whose result is shown. */
  shown = $state(0);
  #isRunning = $state(false);
  #current = new AbortController();
  readonly #idle = new QueryRun();

  readonly run = $derived(this.steps[this.shown]?.run ?? this.#idle);
  readonly active = $derived(this.#isRunning || this.steps.some(({ run }) => run.active));
  readonly isPending = $derived(this.steps.some(({ run }) => run.status === "running"));
  /** Number of statements that did not run because another one failed or was stopped. */
  readonly skipped = $derived(this.#isRunning ? 0 : this.steps.filter(({ run }) => run.status === "idle").length);
  /** The error of the shown statement, with its position in `text`. */
  readonly error = $derived.by(() => {
    const step = this.steps[this.shown];
    return step?.run.error ? locate(step.run.error, step.statement, this.text) : null;
  });

  /** Runs statements up to the first that fails. Returns the run of the last one that was tried, if any was. */
  async start(request: ScriptRequest): Promise<QueryRun | undefined> {
    this.abort();
    const { signal } = (this.#current = new AbortController());
    this.text = request.script;
    const steps = request.statements.map((statement) => ({ statement, run: new QueryRun() }));
    this.steps = steps;
    this.shown = 0;
    this.#isRunning = true;
    const warning = await this.#check(request.options, signal);
    if (warning && !(await request.confirm(warning))) this.abort();
    if (warning) await this.#runAll(request, signal);
    if (!signal.aborted) this.#isRunning = false;
    return steps.findLast(({ run }) => run.status !== "idle")?.run;
  }

  async mayWrite(): Promise<boolean> {
    const sent = this.steps.filter(({ run }) => run.status !== "idle");
    const answers = await Promise.all(sent.map(({ run }) => fetchWrites(run.text, run.database)));
    return answers.some((writes) => writes !== false);
  }

  abort(): void {
    this.#current.abort();
    this.#isRunning = false;
    for (const { run } of this.steps) run.abort();
  }

  /** Returns what the statements do to whole tables, or null if one is invalid, so that none may run. */
  async #check(options: QueryOptions, signal: AbortSignal): Promise<Warning | null> {
    const db = String(options["db"]);
    const plans: Operation[] = [];
    for (const [at, { statement, run }] of this.steps.entries()) {
      if (this.steps.length === 1 && !mayOverwrite(statement.text)) break;
      try {
        plans.push((await explain(new Query(statement.text), signal, { db })).plan);
      } catch (error) {
        if (signal.aborted) return null;
        run.refuse(statement.text, error instanceof PhotonError ? error.body : { kind: "Error", message: messageOf(error) });
        this.shown = at;
        return null;
      }
    }
    return warningOfPlans(plans, db);
  }

  async #runAll({ options, as }: ScriptRequest, signal: AbortSignal): Promise<void> {
    const stopped = new Promise((resolve) => signal.addEventListener("abort", resolve));
    for (const [at, { statement, run }] of this.steps.entries()) {
      if (signal.aborted) return;
      this.shown = at;
      const answered = new Promise((resolve) => run.start(statement.text, options, resolve, as));
      if (run.active) await Promise.race([answered, stopped]);
      if (run.status === "failed" || run.refused) return;
    }
  }
}

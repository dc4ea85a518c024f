import { RaftKvError } from "@raftkv/client";
import type { CommandResult } from "@raftkv/fsm";
import type { Load } from "@raftkv/jepsen-lite/run/load";
import { judgement } from "@raftkv/jepsen-lite/run/workloads/workload";
import type { Stage, Workload } from "../workloads/workload.js";
import { agrees, shown } from "./agrees.js";
import type { Ledger, Step } from "./ledger.js";

/** These errors follow from the state, so they are answers that the model must confirm. */
const REFUSALS = new Set([
  "APPEND_CONDITION",
  "CATALOG_VERSION_CONFLICT",
  "COMPACTED",
  "FUTURE_REVISION",
  "INVALID_VALUE",
  "KEY_NOT_FOUND",
  "LEASE_NOT_FOUND",
  "NOT_A_NUMBER",
  "QUOTA_EXCEEDED",
  "RESERVED_KEY",
  "STREAM_DELETING",
  "STREAM_EXISTS",
  "STREAM_NOT_FOUND",
  "STREAM_TRIMMED",
]);

/** The verdict of a workload that throws at the first wrong answer. */
export const judgedAtOnce: Workload["judge"] = (history) =>
  judgement(history, true, "every answer agrees with the model", [], []);

export function isRefusal(error: unknown): error is RaftKvError {
  return error instanceof RaftKvError && REFUSALS.has(error.code);
}

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

/** Sends a workload's requests, and compares each answer with the model as soon as it arrives. */
export class Examiner {
  /** The latest entry that a client has been told of. A linearizable read must not show an earlier state. */
  known: Step;
  readonly #name: string;
  readonly #ledger: Ledger;
  readonly #load: Load;

  constructor(name: string, { ledger, load }: Stage) {
    this.#name = name;
    this.#ledger = ledger;
    this.#load = load;
    this.known = ledger.steps[0] as Step;
  }

  /**
   * Sends a write. The log must then have an entry with this `command`, whose result in the model is the answer. `view`
   * turns a result into the client's form. Returns that entry, or null if there was no answer.
   */
  async write(
    command: object,
    send: () => Promise<unknown>,
    view: (result: CommandResult, index: number) => object = (result) => ({ ...result, kind: undefined }),
  ): Promise<Step | null> {
    const from = this.#ledger.steps.length;
    const answer = await this.ask("write", send);
    if (answer === undefined) return null;
    const steps = this.#ledger.steps.slice(from).filter((step) => agrees(command, step.command));
    const answers = steps.map(({ index, result }) => {
      if (result?.kind !== "refused") return view(result as CommandResult, index);
      const { floor, lease, next: nextSeq } = result.facts;
      return { code: result.code, floor, lease, nextSeq };
    });
    const step = steps[answers.findIndex((expected) => agrees(expected, answer, true))];
    if (step === undefined)
      throw new Error(
        `a write gets a wrong answer: ${shown(command)} gets\n${told(answer)} instead of one of\n${shown(answers)}`,
      );
    if (step.index > this.known.index) this.known = step;
    return step;
  }

  /** Sends a read, whose answer must be the one that `expected` gives for some moment since the entry `from`. */
  async read(
    what: object,
    send: () => Promise<unknown>,
    expected: (step: Step) => unknown,
    from: Step = this.known,
  ): Promise<void> {
    const answer = await this.ask("read", send);
    const { last, steps } = this.#ledger;
    if (answer === undefined) return;
    if (steps.slice(from.index).findLast((step) => agrees(expected(step), answer, true)) !== undefined)
      return;
    const [first, latest] = [from, last].map((step) => `${shown(expected(step))} at index ${step.index}`);
    throw new Error(
      `a read gets a wrong answer: ${shown(what)} gets\n${told(answer)}, but the model goes from\n${first} to\n${latest}`,
    );
  }

  /** Returns the answer or refusal, or undefined after any other error. */
  async ask<T>(op: "read" | "write", send: () => Promise<T>): Promise<T | RaftKvError | undefined> {
    let answer: T | RaftKvError | undefined;
    await this.#load.ask(
      this.#name,
      this.#load.newProcess(),
      { op, key: this.#name, value: null },
      async () => {
        answer = await send().catch((error: unknown) => {
          if (isRefusal(error)) return error;
          throw error;
        });
        return {};
      },
    );
    return answer;
  }
}

function told(answer: unknown): string {
  return answer instanceof RaftKvError ? `${answer.code} (${answer.message})` : shown(answer);
}

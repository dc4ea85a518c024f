import type { Operation } from "@raftkv/checker";
import type { Client, ConnectOptions } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import type { Judgement } from "../../check/judge.js";
import type { Library, Load } from "../load.js";
import type { WorkerPlan } from "./queue-worker.js";

/** The explanation of a workload that has had too few answers to pass, but has seen nothing wrong. */
export const NOTHING_TO_JUDGE = "there was nothing to judge";

export interface Stage {
  readonly load: Load;
  readonly random: Random;
  /** A process's maximum pause between two operations. */
  readonly pauseMs: number;
  /** The client library of 0.13.0, if the run is to use it beside the current one. */
  readonly released?: Library | undefined;
  /** Starts a process with a queue's worker, and returns a function that signals it. The simulator has none. */
  readonly startWorkerProcess?: (
    endpoints: readonly string[],
    plan: WorkerPlan,
  ) => (signal: NodeJS.Signals) => void;
}

/** A kind of load, together with the check of its history. */
export interface Workload {
  readonly name: string;
  readonly about: string;
  /** A heavy workload fills disks and delays the others, so `all` excludes it. */
  readonly isHeavy?: true;
  /** Resolves when the workload's processes are running. */
  start(stage: Stage): Promise<void>;
  /** Does the final reads, after all faults are healed and the load has stopped. */
  finish?(stage: Stage, client: Client): Promise<void>;
  judge(history: readonly Operation[]): Judgement;
}

const LOOKS_AT_ONCE = 32;

/** Provides a client that knows only one node. It switches to another node if the membership changes. */
export function ofOneNode(
  load: Load,
  at: number,
  options: Partial<ConnectOptions> = {},
): () => Promise<Client> {
  const wanted = (): string => load.endpoints[at % load.endpoints.length] as string;
  let endpoint = "";
  let client: Client | null = null;
  return async () => {
    if (client === null || endpoint !== wanted()) {
      await client?.close();
      client = await load.client(options, () => [(endpoint = wanted())]);
    }
    return client;
  };
}

/** Calls `look` once for each distinct key, with limited concurrency. */
export async function lookAtAll(
  load: Load,
  keys: Iterable<string>,
  look: (process: number, key: string) => Promise<unknown>,
): Promise<void> {
  const left = new Set(keys).values();
  const some = async (): Promise<void> => {
    const own = load.newProcess();
    for (const key of left) await look(own, key);
  };
  await Promise.all(Array.from({ length: LOOKS_AT_ONCE }, some));
}

/** The optional fields identify the write that the finding is about. */
interface Finding extends Partial<Record<"key" | "element" | "appender" | "sequence", unknown>> {
  readonly kind: string;
  readonly reason: string;
}

/** Builds a judgement from a checker's result. `ok` is false without findings if the history was empty. */
export function judgement(
  history: readonly Operation[],
  ok: boolean,
  facts: string,
  findings: readonly Finding[],
  offending: readonly Operation[],
): Judgement {
  const unknown = history.filter(({ outcome }) => outcome === "unknown").length;
  const SHOWN_MAX = 10;
  const told = findings.slice(0, SHOWN_MAX).map(({ kind, reason }) => `${kind}: ${reason}`);
  const more = findings.length > SHOWN_MAX ? [`and ${findings.length - SHOWN_MAX} more`] : [];
  const nothing = !ok && findings.length === 0 ? [NOTHING_TO_JUDGE] : [];
  // Several reads may miss the same write.
  const lost = findings
    .filter(({ kind }) => kind === "lost")
    .map(({ appender, element, key, sequence }) => JSON.stringify([key, element, appender, sequence]));
  return {
    ok,
    lost: new Set(lost).size,
    summary: `${history.length} operations, ${unknown} of unknown outcome; ${facts}`,
    explanation: [...told, ...more, ...nothing].join("\n"),
    offending,
  };
}

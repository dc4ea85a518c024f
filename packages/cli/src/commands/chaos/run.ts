import { once } from "node:events";
import { RaftKvError, connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Random } from "@raftkv/node/internal/random";
import type { Context } from "../../base/context.js";
import type { Nemesis } from "../../chaos/nemesis.js";
import { LOOK_EVERY_MS, Pauses } from "../../chaos/pauses.js";
import { playFaults } from "../../chaos/play.js";
import { planRound } from "../../chaos/schedule.js";
import { RECOVERY_MS, ScratchCluster } from "../../chaos/scratch-cluster.js";
import { Child } from "../../child/child.js";
import { waitUntil } from "../../cluster-dir/wait.js";
import { CheckedLoad, PREFIX } from "./checked-load.js";

const GRACE_MS = 5_000;
/** Shells and `Child` give these exit codes for a program that is missing or not executable. */
const CANNOT_RUN = [126, 127];
/** These variables could lead a node or the program to another cluster, or to its backup. */
const FOREIGN_VARIABLE = /^RAFTKV_(?!LOCK_)|^ETCDCTL_/;

export interface Plan {
  readonly seed: number;
  readonly nodes: number;
  readonly faults: readonly Nemesis[];
  /** Null if the run lasts as long as the program. */
  readonly timeMs: number | null;
  readonly program: readonly string[];
}

export interface Failure {
  /** Null if the run shows nothing about either. */
  readonly of: "cluster" | "program" | null;
  readonly reason: string;
}

export type Tell = (fault: { atMs: number; fault: string; did: string; outcome: string }) => void;

/** One run of `raftkv chaos`. The first failure ends it. */
export class Run {
  readonly cluster: ScratchCluster;
  /** The kinds of fault that have struck, with a program only those before its end. */
  readonly met = new Set<string>();
  failure: Failure | null = null;
  /** Null until the cluster has started. */
  load: CheckedLoad | null = null;
  readonly #plan: Plan;
  readonly #context: Context;
  readonly #faultsOver = new AbortController();
  /** Fires when there is nothing more to learn from the cluster. */
  readonly #abandoned = new AbortController();
  #client: Client | null = null;
  #program: { readonly child: Child; readonly ended: Promise<void> } | null = null;

  constructor(context: Context, plan: Plan) {
    const env = Object.fromEntries(
      Object.entries(context.env).filter(([name]) => !FOREIGN_VARIABLE.test(name)),
    );
    this.#plan = plan;
    this.#context = { ...context, env };
    this.cluster = new ScratchCluster(plan.nodes, env, (what) => this.#abandon(what));
  }

  async run(tell: Tell, signal: AbortSignal): Promise<void> {
    signal.addEventListener("abort", () => this.#abandon("the run was interrupted", null));
    const tested = this.#test(tell).catch((error: Error) => this.#abandon(error.message));
    await Promise.race([tested, once(this.#abandoned.signal, "abort")]);
    // A program that has got the signal too may still need the cluster, and time to act on it.
    const timer = setTimeout(() => this.#program?.child.terminate(), signal.aborted ? GRACE_MS : 0);
    await this.#program?.ended;
    clearTimeout(timer);
    this.cluster.isKept = this.failure !== null && !signal.aborted;
    if (this.failure === null && this.met.size === 0)
      this.failure = { of: null, reason: "the program ended before the first fault, so nothing was tested" };
    this.#abandoned.abort();
    await Promise.all([this.#client?.close(), this.cluster.close()]);
  }

  #abandon(reason: string, of: Failure["of"] = this.load === null ? null : "cluster"): void {
    if (this.#abandoned.signal.aborted) return;
    // A broken cluster explains a failed program, so it takes the blame.
    this.failure = { of, reason };
    this.#abandoned.abort();
    this.#faultsOver.abort();
  }

  async #test(tell: Tell): Promise<void> {
    const [{ cluster }, { signal }] = [this, this.#abandoned];
    await cluster.open();
    await cluster.awaitLeader();
    const client = await connect({ endpoints: cluster.endpoints, sessionTtlMs: 10 * RECOVERY_MS, signal });
    if (signal.aborted) return client.close();
    this.#client = client;
    const load = (this.load = new CheckedLoad());
    const loadOver = new AbortController();
    const checked = load.run(client, signal, loadOver.signal).then(async (failure) => {
      if (failure === null) return;
      this.#faultsOver.abort();
      const deed = await this.#programsDeed(client);
      if (deed === null) return this.#abandon(failure.message);
      return this.#abandon(`the program ${deed}: ${failure.message}`, null);
    });
    if (this.#plan.program.length > 0) this.#startProgram();
    await this.#injectFaults(load, tell);
    loadOver.abort();
    await checked;
  }

  /** Tests often delete all keys, which the checks take for a loss. Only a deletion leaves a trace in the history. */
  async #programsDeed(client: Client): Promise<string | null> {
    if (this.#program === null) return null;
    try {
      const signal = AbortSignal.timeout(GRACE_MS);
      for await (const { kind } of client.watch({ prefix: PREFIX }, { fromRevision: 1, signal }))
        if (kind === "delete") return `deleted keys under ${PREFIX}, which the checks need`;
    } catch (error) {
      // Only the program can have compacted. Any other error means that the watch has found no deletion in time.
      if (error instanceof RaftKvError && error.code === "COMPACTED")
        return "compacted the history, and may have deleted keys of the checks";
    }
    return null;
  }

  #startProgram(): void {
    const env = { RAFTKV_ENDPOINTS: this.cluster.endpoints.join() };
    const child = new Child(this.#plan.program, this.#context, {
      graceMs: GRACE_MS,
      endsWithCommand: true,
      env,
    });
    const ended = child.run().then(
      (code) => {
        const hasNotRun = CANNOT_RUN.includes(code) && this.met.size === 0;
        if (code !== 0 && !hasNotRun) this.failure ??= { of: "program", reason: `it exited with ${code}` };
        return this.#faultsOver.abort();
      },
      (error: Error) => this.#abandon(`${child.program} cannot be run: ${error.message}`, null),
    );
    this.#program = { child, ended };
  }

  /** Plays round after round until the program ends, or until the time is over and the first round is complete. */
  async #injectFaults(load: CheckedLoad, tell: Tell): Promise<void> {
    const [{ faults, seed, timeMs }, { signal }, abandoned] = [
      this.#plan,
      this.#faultsOver,
      this.#abandoned.signal,
    ];
    const random = new Random(seed);
    const pauses = new Pauses(load, ({ kind, label, start }, outcome) =>
      tell({ atMs: Math.round(start), fault: kind, did: label, outcome }),
    );
    let isFirstRound = true;
    const looking = setInterval(() => {
      pauses.look(true);
      if (!isFirstRound && load.nowMs() >= (timeMs ?? Infinity)) this.#faultsOver.abort();
    }, LOOK_EVERY_MS).unref();
    abandoned.addEventListener("abort", () => {
      clearInterval(looking);
      pauses.close();
    });
    const recovered = async (): Promise<void> => {
      await this.cluster.awaitLeader();
      if (!(await waitUntil(() => pauses.haveWritesResumed || abandoned.aborted, { limitMs: RECOVERY_MS })))
        throw new Error(`writes did not resume within ${RECOVERY_MS / 1_000} s`);
      pauses.forget();
    };
    for (; !signal.aborted; isFirstRound = false) {
      await playFaults(planRound(faults, random), this.cluster, {
        nowMs: () => load.nowMs(),
        untilMs: 0,
        onFault: (fault) => {
          if (!signal.aborted) this.met.add(fault.kind);
          pauses.struck(fault, false);
        },
        recovered,
        signal,
      });
    }
  }
}

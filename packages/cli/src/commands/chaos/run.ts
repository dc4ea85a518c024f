import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Random } from "@raftkv/node/internal/random";
import type { Context } from "../../base/context.js";
import type { Nemesis, StruckFault } from "../../chaos/nemesis.js";
import { LOOK_EVERY_MS, Pauses } from "../../chaos/pauses.js";
import { PROGRAM_FAULTS } from "../../chaos/program-faults.js";
import type { ProgramTarget } from "../../chaos/program-faults.js";
import { ProgramLinks } from "../../chaos/program-links.js";
import { planRound } from "../../chaos/schedule.js";
import type { PlannedFault } from "../../chaos/schedule.js";
import { RECOVERY_MS, ScratchCluster } from "../../chaos/scratch-cluster.js";
import { Child } from "../../child/child.js";
import { waitUntil } from "../../cluster-dir/wait.js";
import { CheckedLoad, PREFIX } from "./checked-load.js";
import { LOAD_NAME, findInterference } from "./interference.js";
import { programEnvironment } from "./program-environment.js";

const GRACE_MS = 5_000;
/** Each new leader renews all leases, so a default lease of 10 s can expire only in a calm. */
const CALM_MS = 15_000;
/** A program gets this long to get to work, and again after a fault, so that two do not add up to one outage. */
const SETTLE_MS = 3_000;
const CLOCK_MS = 100;
/** --repeat gives up on a fault that the program has not met in this many rounds. */
const ROUNDS_MAX = 5;
const NEVER_CONNECTED =
  "never connected to the scratch cluster, so it may not take its addresses from RAFTKV_ENDPOINTS";
/** Shells and `Child` give these exit codes for a program that is missing or not executable. */
const CANNOT_RUN = [126, 127];
/** These variables could lead a node or the program to another cluster, or to its backup. */
const FOREIGN_VARIABLE = /^RAFTKV_(?!LOCK_)|^ETCDCTL_/;

export interface Plan {
  readonly seed: number;
  readonly nodes: number;
  readonly faults: readonly Nemesis<ProgramTarget>[];
  /** With a program, this limits each of its runs, and may be null. */
  readonly timeMs: number | null;
  readonly program: readonly string[];
  readonly repeats: boolean;
}

export interface Failure {
  /** Null if the run shows nothing about either. */
  readonly of: "cluster" | "program" | null;
  readonly reason: string;
}

export type FaultReporter = (fault: { atMs: number; fault: string; did: string; outcome: string }) => void;

/** One run of `raftkv chaos`. The first failure ends it. */
export class Run {
  readonly cluster: ScratchCluster;
  /** The kinds of fault that have struck, with a program only those during which it had a connection. */
  readonly met = new Set<string>();
  /** The last two faults that struck before the end. */
  lastFaults: readonly StruckFault[] = [];
  failure: Failure | null = null;
  /** Null until the cluster has started. */
  load: CheckedLoad | null = null;
  readonly #plan: Plan;
  readonly #context: Context;
  /** The variable would break an etcdctl with `--endpoints`, so a command line of 0.9.0 only replaces the caller's. */
  readonly #namesEtcdctl: boolean;
  readonly #faultsOver = new AbortController();
  /** Fires when there is nothing more to learn from the cluster. */
  readonly #abandoned = new AbortController();
  #client: Client | null = null;
  readonly #links = new ProgramLinks();
  #child: Child | null = null;
  #programEnded: Promise<void> | null = null;

  constructor(context: Context, plan: Plan) {
    const env = Object.fromEntries(
      Object.entries(context.env).filter(([name]) => !FOREIGN_VARIABLE.test(name)),
    );
    this.#plan = plan;
    this.#context = { ...context, env };
    this.#namesEtcdctl =
      Boolean(context.env["ETCDCTL_ENDPOINTS"]) || plan.faults.some((one) => PROGRAM_FAULTS.includes(one));
    this.cluster = new ScratchCluster(plan.nodes, env, (what, blame) => this.#abandon(what, blame));
  }

  async run(tell: FaultReporter, signal: AbortSignal): Promise<void> {
    signal.addEventListener("abort", () => this.#abandon("the run was interrupted", null));
    const tested = this.#test(tell).catch((error: Error) => this.#abandon(error.message));
    await Promise.race([tested, once(this.#abandoned.signal, "abort")]);
    // A program that has got the signal too may still need the cluster, and time to act on it.
    const timer = setTimeout(() => this.#child?.terminate(), signal.aborted ? GRACE_MS : 0);
    await this.#programEnded;
    clearTimeout(timer);
    this.cluster.isKept = this.failure !== null && !signal.aborted;
    if (this.failure === null && this.met.size < (this.#plan.repeats ? this.#plan.faults.length : 1))
      this.failure = { of: null, reason: this.#whyUntested() };
    this.#abandoned.abort();
    await Promise.all([this.#client?.close(), this.cluster.close(), this.#links.close()]);
  }

  #whyUntested(): string {
    if (this.#links.opened === 0) return `the program ${NEVER_CONNECTED}`;
    const missed = this.#plan.faults.flatMap(({ name }) => (this.met.has(name) ? [] : name));
    if (this.#plan.repeats)
      return `the program had no connection during ${missed.join(", ")}. Does each run use the cluster?`;
    const cause =
      this.lastFaults.length === 0 ? "ended before the first fault" : "had no connection during any fault";
    return `the program ${cause}, so nothing was tested: add --repeat`;
  }

  #abandon(reason: string, of: Failure["of"] = this.load === null ? null : "cluster"): void {
    if (this.#abandoned.signal.aborted) return;
    // A broken cluster explains a failed program, so it takes the blame.
    this.failure = { of, reason };
    this.#abandoned.abort();
    this.#faultsOver.abort();
  }

  async #test(tell: FaultReporter): Promise<void> {
    const { cluster } = this;
    const { signal } = this.#abandoned;
    const hasProgram = this.#plan.program.length > 0;
    await cluster.open(hasProgram ? this.#links : null);
    await cluster.awaitLeader();
    const { endpoints } = cluster;
    const client = await connect({
      endpoints,
      clientName: LOAD_NAME,
      sessionTtlMs: 10 * RECOVERY_MS,
      signal,
    });
    if (signal.aborted) return client.close();
    this.#client = client;
    const load = (this.load = new CheckedLoad());
    const loadOver = new AbortController();
    const checked = load.run(client, signal, loadOver.signal).then(async (failure) => {
      if (failure === null) return;
      this.#faultsOver.abort();
      const deed = await findInterference(client, failure, hasProgram);
      if (deed === null) return this.#abandon(failure.message);
      return this.#abandon(`${hasProgram ? "the" : "another"} program ${deed}: ${failure.message}`, null);
    });
    if (hasProgram)
      this.#programEnded = this.#runProgram().then(
        () => this.#faultsOver.abort(),
        (error: Error) => this.#abandon(`${this.#child?.program} cannot be run: ${error.message}`, null),
      );
    await this.#injectFaults(load, tell);
    await this.#programEnded;
    loadOver.abort();
    await checked;
  }

  /** Runs the program once, or with --repeat until it fails or the faults are over. */
  async #runProgram(): Promise<void> {
    const { program, repeats, timeMs } = this.#plan;
    const { endpoints } = this.#links;
    const env = programEnvironment(this.#context, endpoints.join(), this.cluster.dir, this.#namesEtcdctl);
    do {
      const child = (this.#child = new Child(program, this.#context, {
        graceMs: GRACE_MS,
        endsWithCommand: true,
        env,
      }));
      const { opened } = this.#links;
      const fail = (reason: string): void => {
        this.failure ??= {
          of: "program",
          reason: this.#links.opened === 0 ? `${reason}, and ${NEVER_CONNECTED}` : reason,
        };
        this.#faultsOver.abort();
        child.terminate();
      };
      const isHeldUp = (): boolean => child.isPaused || this.#links.isCut;
      let leftMs = timeMs ?? Infinity;
      // The time during which a fault holds the program up is not the program's.
      const clock = setInterval(() => {
        if (!isHeldUp()) leftMs -= CLOCK_MS;
        if (leftMs <= 0 && !child.isTerminating) fail("it hung, and was stopped at the end of --time");
      }, CLOCK_MS);
      const code = await child.run().finally(() => clearInterval(clock));
      if (CANNOT_RUN.includes(code) && this.lastFaults.length === 0)
        throw new Error(`it exited with ${code}`);
      if (code !== 0) return fail(`it exited with ${code}`);
      if (!repeats || (this.#links.opened === opened && !isHeldUp())) return;
      // No run begins in an outage, because few programs retry their first connection.
      await waitUntil(() => !isHeldUp() || this.#faultsOver.signal.aborted, { limitMs: RECOVERY_MS });
    } while (!this.#faultsOver.signal.aborted);
  }

  async #nextWrite(limitMs: number): Promise<void> {
    const watch = this.#client?.watch({ prefix: "" }, { signal: this.#faultsOver.signal });
    const timer = setTimeout(() => watch?.close(), limitMs);
    try {
      for await (const { key } of watch ?? []) if (!key.startsWith(PREFIX)) return;
    } catch {
      // The fault then strikes at once. If the cluster is to blame, the load says so.
    } finally {
      clearTimeout(timer);
    }
  }

  #rest(ms: number): Promise<void> {
    return sleep(Math.max(ms, 0), undefined, { signal: this.#faultsOver.signal }).catch(() => undefined);
  }

  /** Plays round after round until the program ends, or until the time is over and the first round is complete. */
  async #injectFaults(load: CheckedLoad, tell: FaultReporter): Promise<void> {
    const { faults, program, repeats, seed, timeMs } = this.#plan;
    const { signal } = this.#faultsOver;
    const random = new Random(seed);
    const pauses = new Pauses(load, ({ kind, label, start }, outcome) =>
      tell({ atMs: Math.round(start), fault: kind, did: label, outcome }),
    );
    let endMs = Infinity;
    const looking = setInterval(() => {
      pauses.look(true);
      if (load.nowMs() >= endMs) this.#faultsOver.abort();
    }, LOOK_EVERY_MS).unref();
    this.#abandoned.signal.addEventListener("abort", () => {
      clearInterval(looking);
      pauses.close();
    });
    if (faults.some((fault) => PROGRAM_FAULTS.includes(fault))) {
      this.#context.err.write("the faults begin once the program connects to RAFTKV_ENDPOINTS\n");
      await waitUntil(() => this.#links.opened > 0 || signal.aborted, { limitMs: Infinity });
      await this.#rest(SETTLE_MS);
    }
    for (let rounds = 1; !signal.aborted; rounds += 1) {
      await this.#playRound(planRound(faults, random), load, pauses);
      if (repeats && rounds === ROUNDS_MAX) this.#faultsOver.abort();
      if (program.length === 0) endMs = timeMs ?? Infinity;
      else await this.#rest(CALM_MS);
    }
  }

  async #playRound(
    round: readonly PlannedFault<ProgramTarget>[],
    load: CheckedLoad,
    pauses: Pauses,
  ): Promise<void> {
    const { faults, program, repeats } = this.#plan;
    const { signal } = this.#faultsOver;
    const links = this.#links;
    const cluster: ProgramTarget = {
      nodes: this.cluster,
      links,
      program: () => this.#child,
      nextWrite: (limitMs) => this.#nextWrite(limitMs),
    };
    // The schedule's times count from here. It moves, so that each fault follows the last one's end as planned.
    let originMs = load.nowMs();
    for (const { lastsMs, nemesis, random, startMs } of round) {
      await this.#rest(originMs + startMs - load.nowMs());
      if (signal.aborted) return;
      const isAimed = PROGRAM_FAULTS.includes(nemesis);
      const before = { closed: links.closed, atMs: load.nowMs() };
      const fault = await nemesis.strike({ cluster, random, signal, over: signal });
      // Most faults at the program wait for their moment, and so begin only now. The others have acted already.
      const hasWaited = isAimed && nemesis.isGradual !== true;
      const { closed } = hasWaited ? links : before;
      const atMs = isAimed ? load.nowMs() : before.atMs;
      const struck = { kind: nemesis.name, label: fault.label, start: atMs, end: null, hadEffect: true };
      const isInTime = !signal.aborted || (!hasWaited && this.failure !== null);
      if (isInTime) this.lastFaults = [...this.lastFaults.slice(-1), struck];
      if (isInTime || !isAimed) pauses.struck(struck, false);
      const count = (): void => {
        if (isInTime && (links.opened > closed || program.length === 0)) this.met.add(nemesis.name);
      };
      count();
      await this.#rest(atMs + lastsMs - load.nowMs());
      count();
      await fault.end();
      originMs = load.nowMs() + (isAimed ? SETTLE_MS : 0) - startMs - lastsMs;
      await this.#recovered(pauses);
      // A fault at the cluster lasts until that has recovered.
      if (!isAimed) count();
      if (repeats && this.met.size === faults.length) this.#faultsOver.abort();
    }
  }

  async #recovered(pauses: Pauses): Promise<void> {
    await this.cluster.awaitLeader();
    const { signal } = this.#abandoned;
    if (!(await waitUntil(() => pauses.haveWritesResumed || signal.aborted, { limitMs: RECOVERY_MS })))
      throw new Error(`writes did not resume within ${RECOVERY_MS / 1_000} s`);
    pauses.forget();
  }
}

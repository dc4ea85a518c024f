// Plays one fault of `raftkv chaos`: it strikes, waits, undoes the fault, and waits for the cluster to recover. The
// fault gets a *span* in the timeline, and its kind is added to `met` if it has tested the program.
import { waitUntil } from "@raftkv/launcher";
import type { Fault } from "../faults/nemesis.js";
import { LOOK_EVERY_MS, Pauses } from "../faults/pauses.js";
import { CRASH } from "../faults/program-faults.js";
import type { ProgramTarget } from "../faults/program-faults.js";
import { RECOVERY_MS } from "../cluster/scratch-cluster.js";
import type { PlannedFault } from "../faults/schedule.js";
import type { OwnClient } from "./own-client.js";
import { isProgramFault } from "./plan.js";
import type { Reporter, Stage } from "./stage.js";
import type { Supervisor } from "./supervisor.js";

export interface FaultPlayerOptions {
  /** Its writes show what a fault costs, and when the cluster has recovered. */
  readonly ownClient: OwnClient;
  /** It is null without a program. */
  readonly supervisor: Supervisor | null;
  readonly reporter: Reporter;
}

/** A time, and the number of connections that the program had closed by then. */
interface Moment {
  readonly atMs: number;
  readonly closed: number;
}

export class FaultPlayer {
  readonly #stage: Stage;
  readonly #options: FaultPlayerOptions;
  /** It reports each fault as soon as a later write of our own client shows how long the writes have paused. */
  readonly #pauses: Pauses;

  constructor(stage: Stage, options: FaultPlayerOptions) {
    this.#stage = stage;
    this.#options = options;
    this.#pauses = new Pauses(options.ownClient, ({ kind, label, start }, outcome) =>
      options.reporter.fault({ atMs: Math.round(start), fault: kind, did: label, outcome }),
    );
    // The argument of `look` says that every pause counts towards the longest one.
    const looking = setInterval(() => this.#pauses.look(true), LOOK_EVERY_MS).unref();
    stage.closing.addEventListener("abort", () => {
      clearInterval(looking);
      this.#pauses.close();
    });
  }

  /** Plays a fault, and returns the time at which it was undone. @throws {Error} if the cluster does not recover. */
  async play(planned: PlannedFault<ProgramTarget>): Promise<number> {
    const { closing, faultsOver, links, met, plan, rest, timeline } = this.#stage;
    const { isGradual = false, name: kind } = planned.nemesis;
    const isAtCluster = !isProgramFault(kind);
    // Most faults at the program wait in `strike` for a good moment, such as a write, and begin only then.
    const waits = !isAtCluster && !isGradual;
    const called = this.#now();
    const fault = await this.#strike(planned);
    const start = waits ? this.#now() : called;
    const isTooLate = faultsOver.aborted;
    if (waits && isTooLate) {
      await fault.end();
      return timeline.nowMs();
    }

    const span = timeline.begin("faults", kind, `${kind}: ${fault.label}`, start.atMs);
    timeline.mark(span.label, start.atMs);
    // `Pauses` needs neither the fault's end nor its effect.
    this.#pauses.struck({ kind, label: fault.label, start: start.atMs, end: null, hadEffect: true }, false);
    await rest(planned.lastsMs);
    // This is asked before the fault is undone, because a connection that is made afterwards proves nothing. The
    // crashes go on within `end`, which itself reports whether the service was connected at one of them.
    const wasConnected = kind === CRASH.name || links.opened > start.closed || plan.program.length === 0;
    const hasHit = ((await fault.end()) || isAtCluster) && wasConnected;
    const undoneMs = timeline.nowMs();
    span.end = undoneMs;
    span.isMissed = !hasHit && !isAtCluster;
    const ending = `${kind} ended${span.isMissed ? ", but no effect on the program was seen" : ""}`;
    timeline.mark(ending);

    // `#pauses` prints the fault's first line once writes have resumed, so the line about its end must wait for that.
    await this.#awaitRecovery();
    if (isAtCluster) span.resumed = timeline.nowMs();
    if (!closing.aborted) this.#options.reporter.mark(undoneMs, ending);
    if (hasHit && !isTooLate) met.add(kind);
    return undoneMs;
  }

  #now(): Moment {
    return { closed: this.#stage.links.closed, atMs: this.#stage.timeline.nowMs() };
  }

  #strike({ nemesis, random }: PlannedFault<ProgramTarget>): Promise<Fault> {
    const { cluster, faultsOver, links, writes } = this.#stage;
    const { supervisor } = this.#options;
    const target: ProgramTarget = {
      nodes: cluster,
      links,
      program: () => supervisor?.child ?? null,
      crash: async () => supervisor?.crash(),
      nextWrite: (limitMs, count = 1) => writes.next(count, limitMs, faultsOver),
    };
    // Faults are shared with jepsen-lite, where the target is always a cluster, and each fault has a deadline of its own.
    return nemesis.strike({ cluster: target, random, signal: faultsOver, over: faultsOver });
  }

  /** Waits for a leader, and for a write after every fault whose pause is being measured. */
  async #awaitRecovery(): Promise<void> {
    const { closing, cluster } = this.#stage;
    await cluster.awaitLeader();
    const isOver = (): boolean => this.#pauses.haveWritesResumed || closing.aborted;
    const isInTime = await waitUntil(isOver, { limitMs: RECOVERY_MS });
    if (!isInTime) throw new Error(`writes did not resume within ${RECOVERY_MS / 1_000} s`);
    this.#pauses.forget();
  }
}

// Plays one fault of `raftkv chaos`: it strikes, waits, undoes the fault, and waits for the cluster to recover. The
// fault gets a *span* in the timeline, and its kind is added to `met` if it has tested the program.
//
// A fault is aimed at the cluster or at the program, and the two kinds differ on purpose:
// - One at the cluster strikes at once. It lasts from then on, and its span also covers the cluster's recovery. It always
//   has an effect, so it is met if the program was connected.
// - One at the program first waits for a good moment, such as a write. It lasts from that moment, and can miss.
//
// The faults may be ended while `strike` still runs. Such a fault is *cut short*: it is undone like any other, but it
// gets no span and is not met. The exception is a fault that had begun and may explain the failure that ended the faults.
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
import type { Span } from "../report/timeline.js";

export interface FaultPlayerOptions {
  /** Its writes show what a fault costs, and when the cluster has recovered. */
  readonly ownClient: OwnClient;
  /** It is null without a program. */
  readonly supervisor: Supervisor | null;
  readonly reporter: Reporter;
  /** Returns whether the run has failed. */
  readonly hasFailed: () => boolean;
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
  play(planned: PlannedFault<ProgramTarget>): Promise<number> {
    return isProgramFault(planned.nemesis.name) ? this.#playAtProgram(planned) : this.#playAtCluster(planned);
  }

  /** A fault at the cluster is met if the program had a connection during it, or if there is no program. */
  async #playAtCluster(planned: PlannedFault<ProgramTarget>): Promise<number> {
    const { faultsOver, met, plan, rest, timeline } = this.#stage;
    const kind = planned.nemesis.name;
    const start = this.#now();
    const fault = await this.#strike(planned);
    // Even a fault that is cut short has hit the cluster, so the recovery must wait for a later write.
    this.#measurePause(kind, fault, start);
    if (faultsOver.aborted && !this.#options.hasFailed()) return this.#undoUnrecorded(fault);

    const span = timeline.begin("faults", kind, `${kind}: ${fault.label}`, start.atMs);
    timeline.mark(span.label, start.atMs);
    await rest(start.atMs + planned.lastsMs - timeline.nowMs());
    await fault.end();
    const undoneMs = await this.#recordEndAndRecover(span);
    span.resumed = timeline.nowMs();
    // A connection made during the recovery counts too, because a fault lasts until the cluster has recovered.
    if (this.#wasConnectedSince(start) || plan.program.length === 0) met.add(kind);
    return undoneMs;
  }

  /** A fault at the program is met if it had an effect, and the program had a connection during it. */
  async #playAtProgram(planned: PlannedFault<ProgramTarget>): Promise<number> {
    const { faultsOver, met, rest, timeline } = this.#stage;
    const { isGradual = false, name: kind } = planned.nemesis;
    const called = this.#now();
    const fault = await this.#strike(planned);
    const struck = this.#now();
    // A gradual fault begins when `strike` is called. The others wait in it for a write, and begin when it returns.
    // So only a gradual one can explain a failure that came during `strike`.
    const start = isGradual ? called : struck;
    const mayExplainFailure = isGradual && this.#options.hasFailed();
    if (faultsOver.aborted && !mayExplainFailure) return this.#undoUnrecorded(fault);

    const span = timeline.begin("faults", kind, `${kind}: ${fault.label}`, start.atMs);
    timeline.mark(span.label, struck.atMs);
    this.#measurePause(kind, fault, struck);
    await rest(planned.lastsMs);
    const hasHit = await this.#undoAtProgram(kind, fault, start);
    span.isMissed = !hasHit;
    const undoneMs = await this.#recordEndAndRecover(span);
    if (hasHit) met.add(kind);
    return undoneMs;
  }

  /** Undoes a fault that is cut short, and waits for the cluster to recover. Returns the time at which it was undone. */
  async #undoUnrecorded(fault: Fault): Promise<number> {
    await fault.end();
    const undoneMs = this.#stage.timeline.nowMs();
    await this.#awaitRecovery();
    return undoneMs;
  }

  /** Undoes a fault at the program. Returns whether it had an effect while the program was connected. */
  async #undoAtProgram(kind: string, fault: Fault, start: Moment): Promise<boolean> {
    // The crashes go on while `end` is awaited, and it reports itself whether the service was connected at one of them.
    if (kind === CRASH.name) return fault.end();
    // This is asked first, because a connection that is made after the fault proves nothing.
    const wasConnected = this.#wasConnectedSince(start);
    const hadEffect = await fault.end();
    return hadEffect && wasConnected;
  }

  #now(): Moment {
    return { closed: this.#stage.links.closed, atMs: this.#stage.timeline.nowMs() };
  }

  /** Returns whether the program has opened any connection besides those that it had already closed at `moment`. */
  #wasConnectedSince(moment: Moment): boolean {
    return this.#stage.links.opened > moment.closed;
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

  /** Begins to measure how long our own client's writes pause. `Pauses` needs neither the fault's end nor its effect. */
  #measurePause(kind: string, { label }: Fault, from: Moment): void {
    this.#pauses.struck({ kind, label, start: from.atMs, end: null, hadEffect: true }, false);
  }

  /** Records that a fault has just been undone, and waits for the cluster to recover. Returns the time of its call. */
  async #recordEndAndRecover(span: Span): Promise<number> {
    const { closing, timeline } = this.#stage;
    const undoneMs = timeline.nowMs();
    span.end = undoneMs;
    const ending = `${span.kind} ended${span.isMissed ? ", but no effect on the program was seen" : ""}`;
    timeline.mark(ending);
    // `#pauses` prints the fault's first line once writes have resumed, so the line about its end must wait for that.
    await this.#awaitRecovery();
    if (!closing.aborted) this.#options.reporter.mark(undoneMs, ending);
    return undoneMs;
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

// Carries out `raftkv chaos`. It starts a scratch cluster, a *load* (our own client, which checks its reads and writes)
// and, if one is given, the user's *program*. It then injects faults, one at a time and in rounds of all chosen kinds.
// With --check the program is a *service*, which runs until the faults are over and is then judged by a shell command.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Random } from "@raftkv/node/internal/random";
import type { Context } from "../../base/context.js";
import { FAULTS } from "../../chaos/faults.js";
import type { Fault } from "../../chaos/nemesis.js";
import { LOOK_EVERY_MS, Pauses } from "../../chaos/pauses.js";
import { CRASH } from "../../chaos/program-faults.js";
import type { ProgramTarget } from "../../chaos/program-faults.js";
import { ProgramLinks } from "../../chaos/program-links.js";
import { planRound } from "../../chaos/schedule.js";
import type { PlannedFault } from "../../chaos/schedule.js";
import { RECOVERY_MS, ScratchCluster } from "../../chaos/scratch-cluster.js";
import { waitUntil } from "../../cluster-dir/wait.js";
import { CheckedLoad } from "./checked-load.js";
import { LOAD_NAME, findInterference } from "./interference.js";
import type { Failure, Plan } from "./plan.js";
import { programEnvironment } from "./program-environment.js";
import { ProgramWrites } from "./program-writes.js";
import { GRACE_MS, Supervisor } from "./supervisor.js";
import { Timeline } from "./timeline.js";
import type { Span } from "./timeline.js";

/** A calm is a period without faults, in which a 10 s lease can expire. Otherwise each new leader would renew it. */
const CALM_MS = 15_000;
const CALM_EVERY_MS = 40_000;
/** The program is left alone this long at first and after each fault at it, so that two faults are two outages. */
const SETTLE_MS = 3_000;
const LEADER_POLL_MS = 300;
/** The command gives up on a fault that the program has not met after both this many rounds and this time. */
const ROUNDS_MAX = 5;
const PATIENCE_MS = 120_000;
const NEVER_CONNECTED =
  "never connected to the scratch cluster, so it may not take its addresses from RAFTKV_ENDPOINTS";
/** These variables are not inherited, because they could lead a node or the program to another cluster or its backup. */
const FOREIGN_VARIABLE = /^RAFTKV_(?!LOCK_)|^ETCDCTL_/;

/** Returns whether this kind of fault is aimed at the program, and not at the cluster. */
export const isProgramFault = (kind: string): boolean => !FAULTS.some(({ name }) => name === kind);

export interface Reporter {
  /** Gets each fault once its cost to the load is known. */
  fault(fault: { atMs: number; fault: string; did: string; outcome: string }): void;
  /** Gets the other events, such as the end of a fault or the start of a run. */
  mark(atMs: number, text: string): void;
}

/** One run of `raftkv chaos`. The first failure ends it, and the caller reads the result from its public fields. */
export class Run {
  readonly cluster: ScratchCluster;
  readonly timeline = new Timeline();
  /** The kinds of fault that count as tested: any program was connected, and those aimed at it had an effect. */
  readonly met = new Set<string>();
  failure: Failure | null = null;
  /** Null until the cluster has started. */
  load: CheckedLoad | null = null;
  hasRecordedOutput = false;
  readonly #plan: Plan;
  readonly #context: Context;
  readonly #reporter: Reporter;
  /**
   * Whether the program gets ETCDCTL_ENDPOINTS. That variable breaks `etcdctl --endpoints`, which worked in 0.9.0.
   * So it is set only if the caller has set it too, or if a fault is aimed at the program, which 0.9.0 could not do.
   */
  readonly #namesEtcdctl: boolean;
  readonly #hasProgramFaults: boolean;
  readonly #faultsOver = new AbortController();
  /** Fires when there is nothing more to learn from the cluster. */
  readonly #abandoned = new AbortController();
  #client: Client | null = null;
  readonly #links = new ProgramLinks();
  readonly #writes = new ProgramWrites();
  #supervisor: Supervisor | null = null;
  #programEnded: Promise<void> | null = null;

  constructor(context: Context, plan: Plan, reporter: Reporter) {
    const env = Object.fromEntries(
      Object.entries(context.env).filter(([name]) => !FOREIGN_VARIABLE.test(name)),
    );
    this.#plan = plan;
    this.#context = { ...context, env };
    this.#reporter = reporter;
    this.#hasProgramFaults = plan.faults.some(({ name }) => isProgramFault(name));
    this.#namesEtcdctl = Boolean(context.env["ETCDCTL_ENDPOINTS"]) || this.#hasProgramFaults;
    this.cluster = new ScratchCluster(plan.nodes, env, (what, blame) => this.#abandon(what, blame));
  }

  /** The kinds of fault that may explain the failure. If a run of the program failed, only those during that run. */
  get suspects(): string[] {
    const { faults, runs } = this.timeline.spans;
    const run = this.failure?.of === "program" && this.#plan.check === null ? runs.at(-1) : undefined;
    const during = faults.filter(
      ({ end, resumed, start }) =>
        (resumed ?? end ?? Infinity) >= (run?.start ?? 0) && start <= (run?.end ?? Infinity),
    );
    return [...new Set(during.flatMap(({ isMissed, kind }) => (isMissed ? [] : kind)))];
  }

  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener("abort", () => this.#abandon("the run was interrupted", null));
    const tested = this.#test().catch((error: Error) => this.#abandon(error.message));
    await Promise.race([tested, once(this.#abandoned.signal, "abort")]);
    // The program is stopped before the cluster. After a signal, which it has got too, it has time to exit by itself.
    const timer = setTimeout(() => this.#supervisor?.stop(), signal.aborted ? GRACE_MS : 0);
    await this.#programEnded;
    clearTimeout(timer);
    this.#supervisor?.close();
    this.cluster.isKept = this.failure !== null && !signal.aborted;
    if (this.failure === null && this.met.size < (this.#mustMeetAll ? this.#plan.faults.length : 1))
      this.failure = { of: null, reason: this.#whyUntested() };
    this.#abandoned.abort();
    await Promise.all([this.#client?.close(), this.cluster.close(), this.#links.close()]);
  }

  /** Whether every chosen kind of fault must be tested, as with --repeat or --check. Otherwise one is enough. */
  get #mustMeetAll(): boolean {
    return this.#plan.repeats || this.#plan.check !== null;
  }

  #whyUntested(): string {
    if (this.#links.opened === 0) return `the program ${NEVER_CONNECTED}`;
    if (this.timeline.spans.faults.length === 0 && !this.#mustMeetAll)
      return "the program ended before the first fault, so nothing was tested: add --repeat";
    const missed = this.#plan.faults.flatMap(({ name }) => (this.met.has(name) ? [] : name));
    const advice = this.#mustMeetAll ? "" : "; nothing was tested: add --repeat";
    return `the program did not meet ${missed.join(", ")}: it had no connection then, or no effect was seen${advice}`;
  }

  #mark(text: string): void {
    if (this.#abandoned.signal.aborted) return;
    this.timeline.mark(text);
    this.#reporter.mark(this.timeline.nowMs(), text);
  }

  /** Ends the run with a failure. `of` is who is to blame, or null if that is unknown. */
  #abandon(reason: string, of: Failure["of"] = this.load === null ? null : "cluster"): void {
    if (this.#abandoned.signal.aborted) return;
    // This replaces an earlier failure of the program, because a broken cluster explains that.
    this.failure = { of, reason };
    this.#abandoned.abort();
    this.#faultsOver.abort();
  }

  async #test(): Promise<void> {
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
    this.timeline.originMs = performance.now();
    const load = (this.load = new CheckedLoad(this.timeline));
    void this.#followLeader();
    const loadOver = new AbortController();
    const checked = load.run(client, signal, loadOver.signal).then(async (failure) => {
      if (failure === null) return;
      this.#faultsOver.abort();
      const interference = await findInterference(client, failure, hasProgram);
      if (interference === null) return this.#abandon(failure.message);
      return this.#abandon(
        `${hasProgram ? "the" : "another"} program ${interference}: ${failure.message}`,
        null,
      );
    });
    if (hasProgram) {
      void this.#writes.follow(client, this.timeline, signal);
      this.#programEnded = this.#supervise().catch((error: Error) => this.#abandon(error.message, null));
    }
    await this.#injectFaults(load);
    await this.#programEnded;
    loadOver.abort();
    await checked;
  }

  async #followLeader(): Promise<void> {
    const { signal } = this.#abandoned;
    while (!signal.aborted) {
      const leader = await this.cluster.leaderNow(LEADER_POLL_MS * 2);
      if (!signal.aborted) this.timeline.noteLeader(leader);
      await sleep(LEADER_POLL_MS, null, { ref: false });
    }
  }

  async #supervise(): Promise<void> {
    const { cluster, timeline } = this;
    const links = this.#links;
    const { check } = this.#plan;
    const added = programEnvironment(this.#context, links.endpoints.join(), cluster.dir, this.#namesEtcdctl);
    const fail = (reason: string): void => {
      this.failure ??= {
        of: "program",
        reason: links.opened === 0 ? `${reason}, and ${NEVER_CONNECTED}` : reason,
      };
      this.#faultsOver.abort();
    };
    const context = { ...this.#context, env: { ...this.#context.env, ...added } };
    const faultsOver = this.#faultsOver.signal;
    const mark = (text: string): void => this.#mark(text);
    const supervisor = new Supervisor(
      { context, plan: this.#plan, links, timeline, faultsOver, mark, fail },
      cluster.dir,
    );
    this.#supervisor = supervisor;
    this.hasRecordedOutput = supervisor.isRecordingOutput;
    await (check === null ? supervisor.runProgram() : supervisor.runService());
    this.#faultsOver.abort();
    if (check !== null && this.failure === null && links.opened > 0) await supervisor.runCheck(check);
  }

  #rest(ms: number): Promise<void> {
    return sleep(Math.max(ms, 0), undefined, { signal: this.#faultsOver.signal }).catch(() => undefined);
  }

  async #injectFaults(load: CheckedLoad): Promise<void> {
    const { check, program } = this.#plan;
    const { signal } = this.#faultsOver;
    const pauses = new Pauses(load, ({ kind, label, start }, outcome) =>
      this.#reporter.fault({ atMs: Math.round(start), fault: kind, did: label, outcome }),
    );
    const looking = setInterval(() => pauses.look(true), LOOK_EVERY_MS).unref();
    this.#abandoned.signal.addEventListener("abort", () => {
      clearInterval(looking);
      pauses.close();
    });
    if (program.length > 0) {
      this.#context.err.write("the faults begin once the program connects to RAFTKV_ENDPOINTS\n");
      // A service does not end by itself, so the wait for it needs a limit.
      const limitMs = check === null ? Infinity : PATIENCE_MS;
      await waitUntil(() => this.#links.opened > 0 || signal.aborted, { limitMs });
      if (this.#hasProgramFaults) await this.#rest(SETTLE_MS);
    }
    if (program.length === 0 || this.#links.opened > 0) await this.#playRounds(pauses);
    if (check !== null && !signal.aborted) {
      // The service gets a calm in which to finish what the faults have interrupted.
      if (this.#links.opened > 0) await this.#calm();
      await waitUntil(() => this.#supervisor?.isUp === true || signal.aborted, { limitMs: Infinity });
      if (!signal.aborted) this.#supervisor?.stop();
    }
    this.#faultsOver.abort();
  }

  /** Injects faults until the program ends or has met them all, or else for one round and then until --time. */
  async #playRounds(pauses: Pauses): Promise<void> {
    const { faults, program, seed, timeMs } = this.#plan;
    const { timeline } = this;
    const { signal } = this.#faultsOver;
    const random = new Random(seed);
    const beganMs = timeline.nowMs();
    let lastCalmMs = beganMs;
    for (let rounds = 1; !signal.aborted; rounds += 1) {
      const round = planRound(faults, random);
      // The schedule gives the rest between two faults. A fault's real end may be later than planned.
      let plannedEndMs = 0;
      for (const planned of round) {
        await this.#rest(planned.startMs - plannedEndMs);
        if (signal.aborted) return;
        plannedEndMs = planned.startMs + planned.lastsMs;
        const isAtProgram = isProgramFault(planned.nemesis.name);
        const endedMs = await (isAtProgram
          ? this.#playAtProgram(planned, pauses)
          : this.#playAtCluster(planned, pauses));
        // The time that the recovery took shortens the next rest, and a fault at the program lengthens it.
        plannedEndMs += timeline.nowMs() - endedMs - (isAtProgram ? SETTLE_MS : 0);
        if (this.#mustMeetAll && this.met.size === faults.length) return;
        // Leases expire during the long faults at the program too, so a round with those needs no calm within it.
        const mayCalm = program.length > 0 && (!this.#hasProgramFaults || planned === round.at(-1));
        if (!mayCalm || timeline.nowMs() - lastCalmMs < CALM_EVERY_MS) continue;
        await this.#calm();
        lastCalmMs = timeline.nowMs();
      }
      if (this.#hasProgramFaults) await this.#rest(SETTLE_MS);
      if (this.#mustMeetAll && rounds >= ROUNDS_MAX && timeline.nowMs() - beganMs >= PATIENCE_MS) return;
      if (program.length === 0 && rounds === 1) this.#endFaultsAt(timeMs ?? Infinity);
    }
  }

  #endFaultsAt(endMs: number): void {
    const isOver = (): boolean => this.timeline.nowMs() >= endMs || this.#faultsOver.signal.aborted;
    void waitUntil(isOver, { limitMs: Infinity }).then(() => this.#faultsOver.abort());
  }

  async #calm(): Promise<void> {
    if (!this.#faultsOver.signal.aborted) this.#mark(`a calm of ${CALM_MS / 1_000} s began`);
    await this.#rest(CALM_MS);
  }

  /** Strikes the nodes, undoes the fault, and waits for them to recover. Returns the time at which it was undone. */
  async #playAtCluster(planned: PlannedFault<ProgramTarget>, pauses: Pauses): Promise<number> {
    const { timeline } = this;
    const kind = planned.nemesis.name;
    const { closed } = this.#links;
    const startMs = timeline.nowMs();
    const fault = await this.#strike(planned);
    // If the faults were ended during `strike`, this one is shown only if it may explain a failure.
    const isShown = !this.#faultsOver.signal.aborted || this.failure !== null;
    const span = isShown ? timeline.begin("faults", kind, `${kind}: ${fault.label}`, startMs) : null;
    if (span !== null) timeline.mark(span.label, startMs);
    pauses.struck({ kind, label: fault.label, start: startMs, end: null, hadEffect: true }, false);
    await this.#rest(startMs + planned.lastsMs - timeline.nowMs());
    await fault.end();
    const endedMs = await this.#endFault(span, pauses);
    if (span === null) return endedMs;
    span.resumed = timeline.nowMs();
    // A connection made during the recovery counts too, because a fault lasts until the cluster has recovered.
    if (this.#links.opened > closed || this.#plan.program.length === 0) this.met.add(kind);
    return endedMs;
  }

  /** Strikes the program, and undoes the fault. Returns the time at which it was undone. */
  async #playAtProgram(planned: PlannedFault<ProgramTarget>, pauses: Pauses): Promise<number> {
    const { timeline } = this;
    const links = this.#links;
    const { isGradual = false, name: kind } = planned.nemesis;
    const called = { closed: links.closed, atMs: timeline.nowMs() };
    const fault = await this.#strike(planned);
    const struck = { closed: links.closed, atMs: timeline.nowMs() };
    // A gradual fault begins when `strike` is called. The others wait in it for a write, and begin when it returns.
    const start = isGradual ? called : struck;
    // If the faults were ended during `strike`, this one is shown only if it had begun and may explain a failure.
    const isShown = !this.#faultsOver.signal.aborted || (isGradual && this.failure !== null);
    const span = isShown ? timeline.begin("faults", kind, `${kind}: ${fault.label}`, start.atMs) : null;
    if (span !== null) {
      timeline.mark(span.label, struck.atMs);
      pauses.struck({ kind, label: fault.label, start: struck.atMs, end: null, hadEffect: true }, false);
    }
    await this.#rest(planned.lastsMs);
    // The program has had a connection since the start if it has opened more than had been closed by then.
    const wasConnected = (): boolean => links.opened > start.closed;
    // A crash looks for a connection itself, as part of its effect.
    const couldHit = wasConnected() || kind === CRASH.name;
    const hasHit = (await fault.end()) && couldHit;
    if (span !== null) span.isMissed = !hasHit;
    const endedMs = await this.#endFault(span, pauses);
    if (span !== null && hasHit && wasConnected()) this.met.add(kind);
    return endedMs;
  }

  #strike({ nemesis, random }: PlannedFault<ProgramTarget>): Promise<Fault> {
    const { signal } = this.#faultsOver;
    const cluster: ProgramTarget = {
      nodes: this.cluster,
      links: this.#links,
      program: () => this.#supervisor?.child ?? null,
      crash: async () => this.#supervisor?.crash(),
      nextWrite: (limitMs, count = 1) => this.#writes.next(count, limitMs, signal),
    };
    return nemesis.strike({ cluster, random, signal, over: signal });
  }

  /** Records that a fault has just been undone, and waits for the cluster to recover. Returns the time of its call. */
  async #endFault(span: Span | null, pauses: Pauses): Promise<number> {
    const endedMs = this.timeline.nowMs();
    if (span === null) return this.#recovered(pauses).then(() => endedMs);
    span.end = endedMs;
    const ending = `${span.kind} ended${span.isMissed ? ", but no effect on the program was seen" : ""}`;
    this.timeline.mark(ending);
    // The end is reported after the recovery, because only then is the fault's start reported, with its cost.
    await this.#recovered(pauses);
    if (!this.#abandoned.signal.aborted) this.#reporter.mark(endedMs, ending);
    return endedMs;
  }

  async #recovered(pauses: Pauses): Promise<void> {
    await this.cluster.awaitLeader();
    const { signal } = this.#abandoned;
    if (!(await waitUntil(() => pauses.haveWritesResumed || signal.aborted, { limitMs: RECOVERY_MS })))
      throw new Error(`writes did not resume within ${RECOVERY_MS / 1_000} s`);
    pauses.forget();
  }
}

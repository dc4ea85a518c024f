// Carries out `raftkv chaos`. It starts a scratch cluster, a *load* (our own client, which checks its reads and writes)
// and, if one is given, the user's *program*. It then injects faults, one at a time and in rounds of all chosen kinds.
// With a check the program is a *service*, which runs until the faults are over and is judged by shell commands.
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
import { CHECK_EACH_MS, Callers } from "./callers.js";
import { CheckedLoad } from "./checked-load.js";
import { LOAD_NAME, findInterference } from "./interference.js";
import type { Failure, Plan } from "./plan.js";
import { programEnvironment } from "./program-environment.js";
import { ProgramRequests } from "./program-requests.js";
import { ProgramWrites } from "./program-writes.js";
import { GRACE_MS, Supervisor } from "./supervisor.js";
import { Timeline } from "./timeline.js";
import type { Span } from "./timeline.js";

/** A calm is a period without faults, in which a 10 s lease can expire. Otherwise each new leader would renew it. */
const CALM_MS = 15_000;
const CALM_EVERY_MS = 40_000;
/** The last calm waits for a crashed run's lease that ends within this time, and half as long again for the backlog. */
const LEASE_WAIT_MS = 120_000;
/** A service gets this much of its load after the last fault, since some bugs show only in later requests. */
const WORK_MS = 5_000;
/** For the same reason, --check-each waits until the service has written again, and then this long. */
const BEFORE_CHECK_MS = 2_000;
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
  /** The last lines of the check that has failed. */
  checkOutput: readonly string[] = [];
  readonly writes = new ProgramWrites();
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
  readonly #requests = new ProgramRequests();
  /** The leases that existed when a run of the service ended. */
  readonly #oldLeases = new Set<number>();
  /** The faults after which --check-each has not passed yet. It is null while that check does not judge. */
  #unchecked: string[] | null = null;
  #callers: Callers | null = null;
  #supervisor: Supervisor | null = null;
  #programEnded: Promise<void> | null = null;

  constructor(context: Context, plan: Plan, reporter: Reporter) {
    const env = Object.fromEntries(
      Object.entries(context.env).filter(([name]) => !FOREIGN_VARIABLE.test(name)),
    );
    this.#plan = plan;
    this.#context = { ...context, env };
    const unrecorded = (write: () => void): void =>
      this.#supervisor ? this.#supervisor.unrecorded(write) : write();
    this.#reporter = {
      fault: (fault) => unrecorded(() => reporter.fault(fault)),
      mark: (atMs, text) => unrecorded(() => reporter.mark(atMs, text)),
    };
    this.#hasProgramFaults = plan.faults.some(({ name }) => isProgramFault(name));
    this.#namesEtcdctl = Boolean(context.env["ETCDCTL_ENDPOINTS"]) || this.#hasProgramFaults;
    this.cluster = new ScratchCluster(plan.nodes, env, (what, blame) => this.#abandon(what, blame));
  }

  get hasRecordedOutput(): boolean {
    return this.#supervisor?.isRecordingOutput === true;
  }

  /** The kinds of fault that may explain the failure. If a run of the program failed, only those during that run. */
  get suspects(): string[] {
    if (this.failure?.of === "program" && this.#unchecked !== null) return this.#unchecked;
    const { faults, runs } = this.timeline.spans;
    const run = this.failure?.of === "program" && !this.#plan.isService ? runs.at(-1) : undefined;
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
    await Promise.all([this.#programEnded, this.#callers?.close()]);
    clearTimeout(timer);
    this.#supervisor?.close();
    this.cluster.isKept = this.failure !== null && !signal.aborted;
    const reason = this.#whyUntested();
    if (reason !== null) this.failure ??= { of: null, reason };
    this.#abandoned.abort();
    await Promise.all([this.#client?.close(), this.cluster.close(), this.#links.close()]);
  }

  /** Whether every chosen kind of fault must be tested, as with --repeat or a check. Otherwise one is enough. */
  get #mustMeetAll(): boolean {
    return this.#plan.repeats || this.#plan.isService;
  }

  /** Returns why a run without a failure proves nothing, or null. */
  #whyUntested(): string | null {
    const { faults, isService, load } = this.#plan;
    const loadFailure = this.#callers?.loadFailure ?? null;
    const lastLine = this.#callers?.output.load.findLast((line) => line !== "");
    if (loadFailure !== null)
      return `the load failed from start to end: ${loadFailure}${lastLine ? `, and printed: ${lastLine}` : ""}`;
    const advice = load === null ? "give it work with --load" : "--load does not make it use the cluster";
    if (isService && !this.#requests.hasAny)
      return `the program ${this.#links.opened === 0 ? `${NEVER_CONNECTED}, or nobody called it` : "made no request, so nothing was tested"}: ${advice}`;
    return this.met.size < (this.#mustMeetAll ? faults.length : 1) ? this.#whyUnmet() : null;
  }

  #whyUnmet(): string {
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
    void this.#followNodes();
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
      this.#context.err.write("the faults begin once the program connects to RAFTKV_ENDPOINTS\n");
      void this.writes.follow(client, this.timeline, signal);
      this.#programEnded = this.#supervise().catch((error: Error) => this.#abandon(error.message, null));
    }
    await this.#injectFaults(load);
    await this.#programEnded;
    loadOver.abort();
    await checked;
  }

  async #followNodes(): Promise<void> {
    const { signal } = this.#abandoned;
    while (!signal.aborted) {
      const leader = await this.cluster.leaderNow(LEADER_POLL_MS * 2);
      if (!signal.aborted) this.timeline.noteLeader(leader);
      if (this.#plan.isService) await this.#requests.look(this.cluster.endpoints);
      await sleep(LEADER_POLL_MS, null, { ref: false });
    }
  }

  #failProgram(reason: string): void {
    this.failure ??= {
      of: "program",
      reason: this.#links.opened === 0 ? `${reason}, and ${NEVER_CONNECTED}` : reason,
    };
    this.#faultsOver.abort();
  }

  async #supervise(): Promise<void> {
    const { cluster, timeline } = this;
    const links = this.#links;
    const { check, isService } = this.#plan;
    const added = programEnvironment(this.#context, links.endpoints.join(), cluster.dir, this.#namesEtcdctl);
    const context = { ...this.#context, env: { ...this.#context.env, ...added } };
    const callers = (this.#callers = new Callers(context, cluster.dir));
    links.sparedPids = () => callers.pids;
    const faultsOver = this.#faultsOver.signal;
    const mark = (text: string): void => this.#mark(text);
    const fail = (reason: string): void => this.#failProgram(reason);
    const onServiceEnded = (): void =>
      void this.#leases().then((all) => all.forEach(({ lease }) => this.#oldLeases.add(lease)));
    const supervisor = new Supervisor(
      { context, plan: this.#plan, links, timeline, faultsOver, mark, fail, onServiceEnded },
      cluster.dir,
    );
    this.#supervisor = supervisor;
    await (isService ? supervisor.runService() : supervisor.runProgram());
    this.#faultsOver.abort();
    if (check === null || this.failure !== null || links.opened === 0) return;
    this.#unchecked = null;
    // The service has ended, so all further requests and writes are the check's.
    await this.#requests.look(cluster.endpoints);
    this.#requests.mayBeForeign = () => true;
    this.writes.isCounting = false;
    await supervisor.runCheck(check);
    if (this.failure !== null) this.checkOutput = supervisor.output;
  }

  /** Lists the leases. An error is left to the load, which reports a broken cluster. */
  async #leases(): Promise<readonly { lease: number; remainingMs: number }[]> {
    return (await this.#client?.leases({ timeoutMs: RECOVERY_MS }).catch(() => null)) ?? [];
  }

  #startLoad(): void {
    if (this.#plan.load !== null && !this.#faultsOver.signal.aborted)
      this.#callers?.startLoad(this.#plan.load);
  }

  /** Carries out --check-each after the fault `kind`, or before the first fault. */
  async #checkEach(kind: string | null): Promise<void> {
    const { checkEach, timeMs } = this.#plan;
    const { signal } = this.#faultsOver;
    const callers = this.#callers;
    if (checkEach === null || callers === null || signal.aborted) return;
    this.#unchecked = kind === null ? [] : [kind];
    if (kind !== null) await this.writes.next(1, SETTLE_MS, signal).then(() => this.#rest(BEFORE_CHECK_MS));
    await callers.stopLoad();
    await this.#requests.look(this.cluster.endpoints);
    if (signal.aborted) return;
    this.#mark("the check began");
    const { spared } = this.#links;
    this.#requests.mayBeForeign = () => this.#links.spared > spared;
    const failure = await callers.check(checkEach, timeMs ?? CHECK_EACH_MS, signal).catch((error: Error) => {
      this.#abandon(error.message, null);
      return null;
    });
    await this.#requests.look(this.cluster.endpoints);
    this.#requests.mayBeForeign = () => false;
    this.checkOutput = callers.output.check;
    this.#supervisor?.unrecorded(() =>
      this.checkOutput.forEach((line) => this.#context.err.write(`${line}\n`)),
    );
    const when = kind === null ? " before the first fault" : "";
    if (failure !== null) {
      this.#failProgram(`the check did not pass for ${CHECK_EACH_MS / 1_000} s${when}, and ${failure}`);
      this.#supervisor?.stop();
    }
    if (signal.aborted) return;
    this.#mark("the check passed");
    this.#startLoad();
    if (this.#plan.load !== null) await this.writes.next(1, SETTLE_MS, signal);
  }

  #rest(ms: number): Promise<void> {
    return sleep(Math.max(ms, 0), undefined, { signal: this.#faultsOver.signal }).catch(() => undefined);
  }

  async #injectFaults(load: CheckedLoad): Promise<void> {
    const { check, checkEach, isService, program } = this.#plan;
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
      this.#startLoad();
      // A service does not end by itself, so the wait for it needs a limit.
      const limitMs = isService ? PATIENCE_MS : Infinity;
      await waitUntil(() => this.#links.opened > 0 || signal.aborted, { limitMs });
      if (this.#hasProgramFaults || checkEach !== null || this.#plan.load !== null)
        await this.#rest(SETTLE_MS);
      if (this.#links.opened > 0) await this.#checkEach(null);
    }
    if (program.length === 0 || this.#links.opened > 0) await this.#playRounds(pauses);
    if (isService && !signal.aborted) {
      if (check !== null && this.#links.opened > 0) await this.#lastCalm();
      await waitUntil(() => this.#supervisor?.isUp === true || signal.aborted, { limitMs: Infinity });
      await this.#callers?.stopLoad();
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
      const round = this.#planRound(random);
      // The time that the recovery took shortens the next rest, and a fault at the program lengthens it.
      let restedMs = 0;
      for (const planned of round) {
        await this.#rest(planned.restMs - restedMs);
        if (signal.aborted) return;
        if (this.#unchecked !== null) this.#unchecked = [planned.nemesis.name];
        const isAtProgram = isProgramFault(planned.nemesis.name);
        const endedMs = await (isAtProgram
          ? this.#playAtProgram(planned, pauses)
          : this.#playAtCluster(planned, pauses));
        await this.#checkEach(planned.nemesis.name);
        restedMs = timeline.nowMs() - endedMs - (isAtProgram ? SETTLE_MS : 0);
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

  /** Plans a round, with the rest before each fault. `crash` comes first and once, since a restart may hide a bug. */
  #planRound(random: Random): (PlannedFault<ProgramTarget> & { readonly restMs: number })[] {
    const round = planRound(this.#plan.faults, random).map((planned, at, all) => {
      const { lastsMs = 0, startMs = 0 } = all[at - 1] ?? {};
      return { ...planned, restMs: planned.startMs - startMs - lastsMs };
    });
    const crashes = round.filter(({ nemesis }) => nemesis === CRASH && !this.met.has(CRASH.name));
    return [...crashes, ...round.filter(({ nemesis }) => nemesis !== CRASH)];
  }

  #endFaultsAt(endMs: number): void {
    const isOver = (): boolean => this.timeline.nowMs() >= endMs || this.#faultsOver.signal.aborted;
    void waitUntil(isOver, { limitMs: Infinity }).then(() => this.#faultsOver.abort());
  }

  async #calm(ms = CALM_MS): Promise<void> {
    if (!this.#faultsOver.signal.aborted) this.#mark(`a calm of ${ms / 1_000} s began`);
    await this.#rest(ms);
  }

  /** Lets the service finish what the faults have interrupted. It may first have to wait for the lock of a crashed run. */
  async #lastCalm(): Promise<void> {
    const old = (await this.#leases()).filter(
      ({ lease, remainingMs }) => this.#oldLeases.has(lease) && remainingMs <= LEASE_WAIT_MS,
    );
    const ms = old.reduce((most, { remainingMs }) => Math.max(most, remainingMs * 1.5), CALM_MS);
    await Promise.all([
      this.#calm(Math.ceil(ms / 1_000) * 1_000),
      this.#rest(WORK_MS).then(() => this.#callers?.stopLoad()),
    ]);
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
      nextWrite: (limitMs, count = 1) => this.writes.next(count, limitMs, signal),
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

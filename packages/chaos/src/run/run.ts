// Carries out `raftkv chaos`. The *program* is the user's command, if one is given. With --check or --check-each it is
// a *service*, which runs until it is stopped. A run has three phases:
// 1. The scratch cluster starts, and our *own client* connects to it.
// 2. Our own client reads and writes, and so judges the cluster. Meanwhile the program runs, and the faults are played.
// 3. `run` stops the program, and closes the cluster.
//
// Phase 2 ends in order once the faults are over, or at once through `#endEarly`.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import type { Context } from "@raftkv/base/command";
import { ProgramLinks } from "../cluster/program-links.js";
import { RECOVERY_MS, ScratchCluster } from "../cluster/scratch-cluster.js";
import { QuietPeriods } from "./quiet-periods.js";
import { FaultPlayer } from "./fault-player.js";
import { OWN_CLIENT_NAME, findInterference } from "./interference.js";
import { OwnClient } from "./own-client.js";
import type { Failure, Plan } from "./plan.js";
import { programEnvironment } from "./program-environment.js";
import { ProgramRequests } from "./program-requests.js";
import { ProgramUnderTest } from "./program-under-test.js";
import { ProgramWrites } from "./program-writes.js";
import { playRounds } from "./rounds.js";
import type { Reporter, Stage } from "./stage.js";
import { GRACE_MS } from "./supervisor.js";
import { Timeline } from "../report/timeline.js";
import { NEVER_CONNECTED, whyUntested } from "./why-untested.js";

const LEADER_POLL_MS = 300;
/** A failure that is blamed on nobody makes the verdict INCOMPLETE. */
const NOBODY = null;
/** These variables are not inherited, because they could lead a node or the program to another cluster or its backup. */
const FOREIGN_VARIABLE = /^RAFTKV_(?!LOCK_)|^ETCDCTL_/;

/** One run of `raftkv chaos`. The caller reads the result from its public fields. */
export class Run {
  readonly cluster: ScratchCluster;
  readonly timeline = new Timeline();
  /** The kinds of fault that count as tested: any program was connected, and those aimed at it had an effect. */
  readonly met = new Set<string>();
  readonly writes = new ProgramWrites();
  /** It is null until the cluster has started. */
  ownClient: OwnClient | null = null;

  readonly #plan: Plan;
  readonly #context: Context;
  readonly #reporter: Reporter;
  /** It bundles what the parts of a run share. */
  readonly #stage: Stage;
  /** This fires when the faults are done, the program has ended, or anything has failed. No fault begins after it. */
  readonly #faultsOver = new AbortController();
  /** This fires in `#endEarly`, or else just before the cluster is closed. Nothing counts as a failure after it. */
  readonly #closing = new AbortController();
  /** The program reaches the nodes through these proxies, which count its connections. */
  readonly #links = new ProgramLinks();
  /** Why the run has ended early, and the program's first failure. */
  #earlyEnd: Failure | null = null;
  #programFailure: Failure | null = null;
  /** Our own client's connection. It is null until the cluster has started. */
  #connection: Client | null = null;
  /** Both are null until phase 2, and stay null without a program. */
  #program: ProgramUnderTest | null = null;
  #programEnded: Promise<void> | null = null;

  constructor(context: Context, plan: Plan, reporter: Reporter) {
    const env = Object.fromEntries(
      Object.entries(context.env).filter(([name]) => !FOREIGN_VARIABLE.test(name)),
    );
    this.#plan = plan;
    this.#context = { ...context, env };
    this.#reporter = reporter;
    // The cluster reports a node that has exited by itself without a blame, and a failure of our own proxies with null.
    const onBroken = (what: string, blame?: null): void =>
      this.#endEarly(what, blame === undefined ? this.#blameForErrors : NOBODY);
    this.cluster = new ScratchCluster(plan.nodes, { program: plan.raftkv, env }, onBroken);
    this.#stage = {
      plan,
      cluster: this.cluster,
      timeline: this.timeline,
      links: this.#links,
      requests: new ProgramRequests(this.#links),
      writes: this.writes,
      met: this.met,
      faultsOver: this.#faultsOver.signal,
      closing: this.#closing.signal,
      mark: (text) => this.#mark(text),
      rest: (ms) => this.#rest(ms),
    };
  }

  /** A broken cluster explains a program's failure, so it comes first. A run that has tested too little is INCOMPLETE. */
  get failure(): Failure | null {
    const reason = whyUntested(this.#stage);
    return this.#earlyEnd ?? this.#programFailure ?? (reason === null ? null : { of: NOBODY, reason });
  }

  get #hasFailed(): boolean {
    return (this.#earlyEnd ?? this.#programFailure) !== null;
  }

  get hasRecordedOutput(): boolean {
    return this.#program?.recorder.isRecording === true;
  }

  /** Returns the last lines of the check or load that has failed. */
  get checkOutput(): readonly string[] {
    return this.#program?.checkOutput ?? [];
  }

  /** Returns the kinds of fault that may explain the failure. */
  get suspects(): string[] {
    const hasProgramFailed = this.failure?.of === "program";
    const { faults, runs } = this.timeline.spans;
    // The service has passed its load or --check-each before the latest fault, so only that one counts.
    if (hasProgramFailed && this.#program?.isJudgedByFault) return faults.slice(-1).map(({ kind }) => kind);
    // A plain program has failed in its last run, so only the faults during that run count.
    const failedRun = hasProgramFailed && !this.#plan.isService ? runs.at(-1) : undefined;
    const fromMs = failedRun?.start ?? 0;
    const toMs = failedRun?.end ?? Infinity;
    // A fault lasts until the cluster has resumed. One at the program has only an end, and a current one has neither.
    const during = faults.filter(
      ({ end, resumed, start }) => (resumed ?? end ?? Infinity) >= fromMs && start <= toMs,
    );
    return [...new Set(during.filter(({ isMissed }) => !isMissed).map(({ kind }) => kind))];
  }

  /** Goes through all three phases. `interrupted` fires on a signal such as Ctrl-C. */
  async run(interrupted: AbortSignal): Promise<void> {
    interrupted.addEventListener("abort", () => this.#endEarly("the run was interrupted", NOBODY));
    const tested = this.#startAndTest().catch((error: Error) =>
      this.#endEarly(error.message, this.#blameForErrors),
    );
    await Promise.race([tested, once(this.#closing.signal, "abort")]);

    // The program is stopped while the cluster still runs. It has got a Ctrl-C too, so it then has time to exit by itself.
    await this.#stopProgram(interrupted.aborted ? GRACE_MS : 0);
    this.cluster.isKept = this.#hasFailed && !interrupted.aborted;
    // The verdict is final before the nodes are stopped, so their exits do not count as failures.
    this.#closing.abort();
    await Promise.all([this.#connection?.close(), this.cluster.close(), this.#links.close()]);
  }

  /** Waits until the program and its load have ended. A program that still runs after `patienceMs` gets SIGTERM. */
  async #stopProgram(patienceMs: number): Promise<void> {
    const program = this.#program;
    if (program === null) return;
    const timer = setTimeout(() => program.supervisor.stop(), patienceMs);
    await Promise.all([this.#programEnded, program.callers.close()]);
    clearTimeout(timer);
    program.recorder.close();
  }

  /** Carries out the first two phases. */
  async #startAndTest(): Promise<void> {
    const { closing, cluster, timeline } = this.#stage;
    const hasProgram = this.#plan.program.length > 0;
    await cluster.open(hasProgram ? this.#links : null);
    await cluster.awaitLeader();
    const connection = await connect({
      endpoints: cluster.endpoints,
      clientName: OWN_CLIENT_NAME,
      sessionTtlMs: 10 * RECOVERY_MS,
      signal: closing,
    });
    if (closing.aborted) return connection.close();
    this.#connection = connection;
    timeline.originMs = performance.now();
    // Leases can expire in the quiet periods.
    const quiet = new QuietPeriods(this.#stage, connection);
    const program = hasProgram ? this.#newProgram(quiet) : null;
    this.#program = program;
    const ownClient = new OwnClient(timeline);
    this.ownClient = ownClient;
    void this.#pollNodes();

    const ownClientEnded = this.#runOwnClient(ownClient, connection);
    if (program !== null) {
      this.#context.err.write("the faults begin once the program connects to RAFTKV_ENDPOINTS\n");
      void this.writes.follow(connection, timeline, closing);
      this.#programEnded = this.#runProgram(program).catch((error: Error) =>
        this.#endEarly(error.message, NOBODY),
      );
    }
    await this.#injectFaults(program, ownClient, quiet);
    await this.#programEnded;
    ownClient.stop();
    await ownClientEnded;
  }

  #newProgram(quiet: QuietPeriods): ProgramUnderTest {
    const endpoints = this.#links.endpoints.join();
    const added = programEnvironment(this.#context, endpoints, this.cluster.dir);
    return new ProgramUnderTest(this.#stage, {
      context: { ...this.#context, env: { ...this.#context.env, ...added } },
      quiet,
      onFailed: (reason) => this.#failProgram(reason),
      onError: (error) => this.#endEarly(error.message, NOBODY),
    });
  }

  /** Notes who leads, and whether a service has made a request, until the run closes. */
  async #pollNodes(): Promise<void> {
    const { closing, cluster, requests, timeline } = this.#stage;
    while (!closing.aborted) {
      const leader = await cluster.leaderNow(LEADER_POLL_MS * 2);
      if (!closing.aborted) timeline.noteLeader(leader);
      if (this.#plan.isService) await requests.look(cluster.endpoints);
      await sleep(LEADER_POLL_MS, null, { ref: false });
    }
  }

  /** Runs our own client until it is stopped. Its failure is blamed on the cluster, unless a program has interfered. */
  async #runOwnClient(ownClient: OwnClient, connection: Client): Promise<void> {
    const failure = await ownClient.run(connection, this.#closing.signal);
    if (failure === null) return;
    this.#faultsOver.abort();
    const hasProgram = this.#plan.program.length > 0;
    const interference = await findInterference(connection, failure, hasProgram);
    if (interference === null) this.#endEarly(failure.message, "cluster");
    else
      this.#endEarly(`${hasProgram ? "the" : "another"} program ${interference}: ${failure.message}`, NOBODY);
  }

  /** Runs the program, and then --check if the program has connected and nothing has failed. */
  async #runProgram(program: ProgramUnderTest): Promise<void> {
    await program.run();
    this.#faultsOver.abort();
    const { check } = this.#plan;
    if (check === null || this.#hasFailed || !program.hasConnected) return;
    await program.runFinalCheck(check);
    if (this.#hasFailed) program.checkOutput = program.recorder.lastLines;
  }

  /** Waits for the program to connect, plays the faults, and stops a service. */
  async #injectFaults(
    program: ProgramUnderTest | null,
    ownClient: OwnClient,
    quiet: QuietPeriods,
  ): Promise<void> {
    const player = new FaultPlayer(this.#stage, {
      ownClient,
      supervisor: program?.supervisor ?? null,
      reporter: this.#reporter,
    });
    const endFaults = (): void => this.#faultsOver.abort();
    const play = (): Promise<void> =>
      playRounds(this.#stage, { player, quiet, afterFault: () => program?.judge(), endFaults });
    if (program === null) await play();
    else {
      await program.prepareForFaults();
      if (program.hasConnected) await play();
      if (this.#plan.isService && !this.#faultsOver.signal.aborted) await program.stopService();
    }
    // This follows the stop of a service at once, because the supervisor restarts it until the faults are over.
    endFaults();
  }

  /** Blames the program, and ends the faults. The flows then end in order, and the cluster may yet take the blame. */
  #failProgram(reason: string): void {
    this.#programFailure ??= {
      of: "program",
      reason: this.#links.opened === 0 ? `${reason}, and ${NEVER_CONNECTED}` : reason,
    };
    this.#faultsOver.abort();
  }

  /** An unexpected error or a node's exit is the cluster's fault in phase 2. Before that it is nobody's. */
  get #blameForErrors(): Failure["of"] {
    return this.ownClient === null ? NOBODY : "cluster";
  }

  /** Ends the run at once. `of` is who is to blame. */
  #endEarly(reason: string, of: Failure["of"]): void {
    if (this.#closing.signal.aborted) return;
    this.#earlyEnd = { of, reason };
    this.#closing.abort();
    this.#faultsOver.abort();
  }

  #mark(text: string): void {
    if (this.#closing.signal.aborted) return;
    this.timeline.mark(text);
    this.#reporter.mark(this.timeline.nowMs(), text);
  }

  #rest(ms: number): Promise<void> {
    return sleep(Math.max(ms, 0), undefined, { signal: this.#faultsOver.signal }).catch(() => undefined);
  }
}

// Carries out `raftkv chaos`. The *program* is the user's command, if one is given. With --check or --check-each it is
// a *service*, which runs until it is stopped. The *load* is the command of --load. A run has three phases:
// 1. The scratch cluster starts, and our *own client* connects to it.
// 2. Three flows run side by side:
//    - `#runOwnClient` reads and writes, and so judges the cluster. It is stopped once the other two have ended.
//    - `#runProgram` runs the program, and then --check. When the program has ended, it fires `#faultsOver`.
//    - `#injectFaults` plays the faults, and then stops a service. It too fires `#faultsOver`, and obeys it.
// 3. `run` stops the program and closes the cluster. `#endEarly` skips to this phase from either of the others.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import type { Context } from "../../base/context.js";
import { ProgramLinks } from "../../chaos/program-links.js";
import { RECOVERY_MS, ScratchCluster } from "../../chaos/scratch-cluster.js";
import { waitUntil } from "../../cluster-dir/wait.js";
import { Callers } from "./callers.js";
import { Calms } from "./calms.js";
import { CheckEach } from "./check-each.js";
import { FaultPlayer } from "./fault-player.js";
import { OWN_CLIENT_NAME, findInterference } from "./interference.js";
import { OutputRecorder } from "./output-recorder.js";
import { OwnClient } from "./own-client.js";
import { hasProgramFaults } from "./plan.js";
import type { Failure, Plan } from "./plan.js";
import { programEnvironment } from "./program-environment.js";
import { ProgramRequests } from "./program-requests.js";
import { ProgramWrites } from "./program-writes.js";
import { playRounds } from "./rounds.js";
import { SETTLE_MS } from "./stage.js";
import type { Reporter, Stage } from "./stage.js";
import { GRACE_MS, Supervisor } from "./supervisor.js";
import { Timeline } from "./timeline.js";
import { NEVER_CONNECTED, whyUntested } from "./why-untested.js";

const LEADER_POLL_MS = 300;
/** A service gets this long to connect. The wait needs a limit, because a service does not end by itself. */
const CONNECT_MS = 120_000;
/** These variables are not inherited, because they could lead a node or the program to another cluster or its backup. */
const FOREIGN_VARIABLE = /^RAFTKV_(?!LOCK_)|^ETCDCTL_/;

/** One run of `raftkv chaos`. The first failure ends it, and the caller reads the result from its public fields. */
export class Run {
  readonly cluster: ScratchCluster;
  readonly timeline = new Timeline();
  /** The kinds of fault that count as tested: any program was connected, and those aimed at it had an effect. */
  readonly met = new Set<string>();
  readonly writes = new ProgramWrites();
  failure: Failure | null = null;
  /** It is null until the cluster has started. */
  ownClient: OwnClient | null = null;
  /** The last lines of the check that has failed. */
  checkOutput: readonly string[] = [];

  readonly #plan: Plan;
  readonly #context: Context;
  readonly #reporter: Reporter;
  readonly #stage: Stage;
  /**
   * Whether the program gets ETCDCTL_ENDPOINTS. That variable breaks `etcdctl --endpoints`, which worked in 0.9.0.
   * So it is set only if the caller has set it too, or if a fault is aimed at the program, which 0.9.0 could not do.
   */
  readonly #namesEtcdctl: boolean;
  /** This fires when the faults are done, the program has ended, or anything has failed. No fault begins after it. */
  readonly #faultsOver = new AbortController();
  /** This fires in `#endEarly`, or else just before the cluster is closed. Nothing counts as a failure after it. */
  readonly #closing = new AbortController();
  readonly #links = new ProgramLinks();
  /** Our own client's connection. It is null until the cluster has started. */
  #connection: Client | null = null;

  // These are null until the program starts. `#checkEach` stays null without --check-each.
  #recorder: OutputRecorder | null = null;
  #supervisor: Supervisor | null = null;
  #callers: Callers | null = null;
  #checkEach: CheckEach | null = null;
  #programEnded: Promise<void> | null = null;

  constructor(context: Context, plan: Plan, reporter: Reporter) {
    const env = Object.fromEntries(
      Object.entries(context.env).filter(([name]) => !FOREIGN_VARIABLE.test(name)),
    );
    this.#plan = plan;
    this.#context = { ...context, env };
    this.#reporter = {
      fault: (fault) => this.#unrecorded(() => reporter.fault(fault)),
      mark: (atMs, text) => this.#unrecorded(() => reporter.mark(atMs, text)),
    };
    this.#namesEtcdctl = Boolean(context.env["ETCDCTL_ENDPOINTS"]) || hasProgramFaults(plan);
    this.cluster = new ScratchCluster(plan.nodes, env, (what, blame) => this.#endEarly(what, blame));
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

  get hasRecordedOutput(): boolean {
    return this.#recorder?.isRecording === true;
  }

  /** Returns the kinds of fault that may explain the failure. */
  get suspects(): string[] {
    const hasProgramFailed = this.failure?.of === "program";
    if (hasProgramFailed && this.#checkEach?.isJudging) {
      const { latestFault } = this.#checkEach;
      return latestFault === null ? [] : [latestFault];
    }
    const { faults, runs } = this.timeline.spans;
    // A plain program has failed in its last run, so only the faults during that run count.
    const failedRun = hasProgramFailed && !this.#plan.isService ? runs.at(-1) : undefined;
    const fromMs = failedRun?.start ?? 0;
    const toMs = failedRun?.end ?? Infinity;
    const during = faults.filter(
      ({ end, resumed, start }) => (resumed ?? end ?? Infinity) >= fromMs && start <= toMs,
    );
    return [...new Set(during.filter(({ isMissed }) => !isMissed).map(({ kind }) => kind))];
  }

  /** Goes through all three phases. `interrupted` fires on a signal such as Ctrl-C. */
  async run(interrupted: AbortSignal): Promise<void> {
    interrupted.addEventListener("abort", () => this.#endEarly("the run was interrupted", null));
    const tested = this.#startAndTest().catch((error: Error) => this.#endEarly(error.message));
    await Promise.race([tested, once(this.#closing.signal, "abort")]);

    // The program is stopped before the cluster. After a signal, which it has got too, it has time to exit by itself.
    const timer = setTimeout(() => this.#supervisor?.stop(), interrupted.aborted ? GRACE_MS : 0);
    await Promise.all([this.#programEnded, this.#callers?.close()]);
    clearTimeout(timer);
    this.#recorder?.close();
    // This is decided first, because a run that has merely tested too little leaves no logs.
    this.cluster.isKept = this.failure !== null && !interrupted.aborted;
    const reason = whyUntested(this.#stage, this.#callers);
    if (reason !== null) this.failure ??= { of: null, reason };
    this.#closing.abort();
    await Promise.all([this.#connection?.close(), this.cluster.close(), this.#links.close()]);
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
    const ownClient = new OwnClient(timeline);
    this.ownClient = ownClient;
    const calms = new Calms(this.#stage, connection);
    void this.#pollNodes();

    const othersEnded = new AbortController();
    const ownClientEnded = this.#runOwnClient(ownClient, connection, othersEnded.signal);
    if (hasProgram) {
      this.#context.err.write("the faults begin once the program connects to RAFTKV_ENDPOINTS\n");
      void this.writes.follow(connection, timeline, closing);
      this.#programEnded = this.#runProgram(calms).catch((error: Error) =>
        this.#endEarly(error.message, null),
      );
    }
    await this.#injectFaults(ownClient, calms);
    await this.#programEnded;
    othersEnded.abort();
    await ownClientEnded;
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

  /** Runs our own client until `stop` fires. Its failure is blamed on the cluster, unless a program has interfered. */
  async #runOwnClient(ownClient: OwnClient, connection: Client, stop: AbortSignal): Promise<void> {
    const failure = await ownClient.run(connection, this.#closing.signal, stop);
    if (failure === null) return;
    this.#faultsOver.abort();
    const hasProgram = this.#plan.program.length > 0;
    const interference = await findInterference(connection, failure, hasProgram);
    if (interference === null) this.#endEarly(failure.message);
    else
      this.#endEarly(`${hasProgram ? "the" : "another"} program ${interference}: ${failure.message}`, null);
  }

  /** Runs the program and then --check. It sets the program's fields before its first wait, for `#injectFaults`. */
  async #runProgram(calms: Calms): Promise<void> {
    const { cluster, links, plan, requests } = this.#stage;
    const added = programEnvironment(this.#context, links.endpoints.join(), cluster.dir, this.#namesEtcdctl);
    const context = { ...this.#context, env: { ...this.#context.env, ...added } };
    const callers = new Callers(context, cluster.dir);
    this.#callers = callers;
    links.callerPids = () => callers.pids;
    if (plan.checkEach !== null) this.#checkEach = this.#newCheckEach(plan.checkEach, callers);
    const recorder = new OutputRecorder(context, this.#stage);
    this.#recorder = recorder;
    const supervisor = new Supervisor(this.#stage, {
      context,
      recorder,
      fail: (reason) => this.#failProgram(reason),
      onServiceEnded: () => void calms.noteOldLeases(),
    });
    this.#supervisor = supervisor;

    await (plan.isService ? supervisor.runService() : supervisor.runProgram());
    this.#faultsOver.abort();
    if (plan.check === null || this.failure !== null || links.opened === 0) return;

    // --check judges the whole run, so any fault may explain its failure.
    if (this.#checkEach !== null) this.#checkEach.isJudging = false;
    // The service has ended, so all further requests and writes are the check's.
    await requests.look(cluster.endpoints);
    requests.isCounting = false;
    this.writes.isCounting = false;
    await supervisor.runCheck(plan.check);
    if (this.failure !== null) this.checkOutput = recorder.lastLines;
  }

  #newCheckEach(command: string, callers: Callers): CheckEach {
    return new CheckEach(this.#stage, {
      command,
      callers,
      startLoad: () => this.#startLoad(),
      onOutput: (lines) => {
        this.checkOutput = lines;
        this.#unrecorded(() => lines.forEach((line) => this.#context.err.write(`${line}\n`)));
      },
      onFailed: (reason) => {
        this.#failProgram(reason);
        this.#supervisor?.stop();
      },
      onError: (error) => this.#endEarly(error.message, null),
    });
  }

  /** Waits for the program to connect, plays the faults, and stops a service. */
  async #injectFaults(ownClient: OwnClient, calms: Calms): Promise<void> {
    const { faultsOver, links, plan } = this.#stage;
    const hasProgram = plan.program.length > 0;
    const checkEach = this.#checkEach;
    const supervisor = this.#supervisor;
    const player = new FaultPlayer(this.#stage, {
      ownClient,
      supervisor,
      reporter: this.#reporter,
      hasFailed: () => this.failure !== null,
    });
    if (hasProgram) {
      this.#startLoad();
      const limitMs = plan.isService ? CONNECT_MS : Infinity;
      await waitUntil(() => links.opened > 0 || faultsOver.aborted, { limitMs });
      if (hasProgramFaults(plan) || plan.checkEach !== null || plan.load !== null)
        await this.#rest(SETTLE_MS);
      if (links.opened > 0) await checkEach?.run();
    }
    if (!hasProgram || links.opened > 0)
      await playRounds(this.#stage, { player, calms, checkEach, endFaults: () => this.#faultsOver.abort() });
    if (plan.isService && !faultsOver.aborted) {
      if (plan.check !== null && links.opened > 0) await calms.lastCalm(() => this.#callers?.stopLoad());
      // The service is stopped only once it is up, so that one which keeps exiting still fails.
      await waitUntil(() => supervisor?.isUp === true || faultsOver.aborted, { limitMs: Infinity });
      await this.#callers?.stopLoad();
      if (!faultsOver.aborted) supervisor?.stop();
    }
    this.#faultsOver.abort();
  }

  #startLoad(): void {
    if (this.#plan.load !== null && !this.#faultsOver.signal.aborted)
      this.#callers?.startLoad(this.#plan.load);
  }

  /** Blames the program, and ends the faults. The flows then end in order, and the cluster may yet take the blame. */
  #failProgram(reason: string): void {
    this.failure ??= {
      of: "program",
      reason: this.#links.opened === 0 ? `${reason}, and ${NEVER_CONNECTED}` : reason,
    };
    this.#faultsOver.abort();
  }

  /**
   * Ends the run at once, after a failure or an interruption. `of` is who is to blame, or null for nobody. By default
   * that is the cluster, once it has started.
   */
  #endEarly(reason: string, of: Failure["of"] = this.ownClient === null ? null : "cluster"): void {
    if (this.#closing.signal.aborted) return;
    // This replaces an earlier failure of the program, because a broken cluster explains that.
    this.failure = { of, reason };
    this.#closing.abort();
    this.#faultsOver.abort();
  }

  #mark(text: string): void {
    if (this.#closing.signal.aborted) return;
    this.timeline.mark(text);
    this.#reporter.mark(this.timeline.nowMs(), text);
  }

  /** Calls `write`, and keeps what it prints out of the record of the program's output. */
  #unrecorded(write: () => void): void {
    if (this.#recorder === null) write();
    else this.#recorder.unrecorded(write);
  }

  #rest(ms: number): Promise<void> {
    return sleep(Math.max(ms, 0), undefined, { signal: this.#faultsOver.signal }).catch(() => undefined);
  }
}

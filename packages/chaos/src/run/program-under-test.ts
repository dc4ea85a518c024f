// The user's side of `raftkv chaos`: the program, the load of --load, and the checks. A plain program runs until it
// exits. With a check it is a *service*, which `stopService` ends after the faults.
import type { Context } from "@raftkv/base/command";
import { waitUntil } from "@raftkv/launcher";
import { CHECK_LIMIT_MS, Callers } from "./callers.js";
import type { QuietPeriods } from "./quiet-periods.js";
import { OutputRecorder } from "../output/output-recorder.js";
import { hasProgramFaults } from "./plan.js";
import { SETTLE_MS } from "./stage.js";
import type { Stage } from "./stage.js";
import { Supervisor } from "./supervisor.js";

/** A service gets this long to connect. The wait needs a limit, because a service does not end by itself. */
const CONNECT_MS = 120_000;
/** After a fault, a service is judged this long after its next write, since some bugs show only later. */
const BEFORE_JUDGING_MS = 2_000;

export interface ProgramOptions {
  /** Its environment leads the user's commands to the scratch cluster. */
  readonly context: Context;
  /** These are the periods without faults, in which leases can expire. */
  readonly quiet: QuietPeriods;
  /** Is called if the program or a check has failed. It must end the faults. */
  readonly onFailed: (reason: string) => void;
  /** Is called if --load or --check-each cannot be run. It must end the faults. */
  readonly onError: (error: Error) => void;
}

export class ProgramUnderTest {
  /** It starts and restarts the program's process. */
  readonly supervisor: Supervisor;
  readonly recorder: OutputRecorder;
  /** It runs the shell commands of --load and --check-each. */
  readonly callers: Callers;
  /** Whether the service is judged after each fault, so that a failure is blamed on the latest alone. */
  isJudgedByFault: boolean;
  /** The last lines of the check or load that has failed. */
  checkOutput: readonly string[] = [];
  readonly #stage: Stage;
  readonly #options: ProgramOptions;

  constructor(stage: Stage, options: ProgramOptions) {
    const { quiet, context, onFailed } = options;
    const { cluster, links, plan } = stage;
    this.#stage = stage;
    this.#options = options;
    this.callers = new Callers(context, cluster.dir);
    links.callerPids = () => this.callers.pids;
    this.isJudgedByFault = plan.checkEach !== null || plan.load !== null;
    this.recorder = new OutputRecorder(context, stage);
    this.supervisor = new Supervisor(stage, {
      context,
      recorder: this.recorder,
      fail: onFailed,
      onServiceEnded: () => void quiet.noteOldLeases(),
    });
  }

  get hasConnected(): boolean {
    return this.#stage.links.opened > 0;
  }

  /** Runs the program until it has ended for good. @throws {Error} if it cannot be run. */
  run(): Promise<void> {
    return this.#stage.plan.isService ? this.supervisor.runService() : this.supervisor.runProgram();
  }

  /** Starts the load, and waits until the program is ready for the first fault, or has failed to connect. */
  async prepareForFaults(): Promise<void> {
    const { faultsOver, plan, rest } = this.#stage;
    this.#startLoad();
    const limitMs = plan.isService ? CONNECT_MS : Infinity;
    await waitUntil(() => this.hasConnected || faultsOver.aborted, { limitMs });
    // These options are about the program's work, so it gets time to begin. Other faults start at once, as it may be short.
    if (hasProgramFaults(plan) || this.isJudgedByFault) await rest(SETTLE_MS);
    await this.judge();
  }

  /** Requires that the load succeeds, and then that --check-each passes. It comes before the first fault and after each. */
  async judge(): Promise<void> {
    const { faultsOver, plan, rest, timeline, writes } = this.#stage;
    if (!this.isJudgedByFault) return;
    const isFirst = timeline.spans.faults.length === 0;
    if (!isFirst) {
      await writes.next(1, SETTLE_MS, faultsOver);
      await rest(BEFORE_JUDGING_MS);
    }
    try {
      const when = isFirst ? " before the first fault" : "";
      const loadFailure = await (isFirst
        ? this.callers.awaitFirstLoad(faultsOver)
        : this.callers.awaitLoad(faultsOver));
      if (loadFailure !== null) {
        const reason = `the load did not succeed for ${CHECK_LIMIT_MS / 1_000} s${when}, and ${loadFailure}`;
        this.#show(["the load printed:", ...this.callers.output.load]);
        // A load that has never worked says nothing about the service.
        if (isFirst) throw new Error(reason);
        return this.#fail(reason);
      }
      if (plan.checkEach !== null && this.hasConnected) await this.#checkEach(plan.checkEach, when);
    } catch (error) {
      this.#options.onError(error as Error);
    }
  }

  /** Lets a service finish its work after the last fault, and stops it. A failure meanwhile cuts that short. */
  async stopService(): Promise<void> {
    const { faultsOver, plan } = this.#stage;
    if (plan.check !== null && this.hasConnected)
      await this.#options.quiet.waitAtEnd(() => this.callers.stopLoad());
    // The service is stopped only once it is up, so that one which keeps exiting still fails.
    await waitUntil(() => this.supervisor.isUp || faultsOver.aborted, { limitMs: Infinity });
    await this.callers.stopLoad();
    if (!faultsOver.aborted) this.supervisor.stop();
  }

  /** Runs the command of --check, once the service has ended. @throws {Error} if it cannot be run. */
  async runFinalCheck(command: string): Promise<void> {
    const { cluster, requests, writes } = this.#stage;
    // This check judges the whole run, so its failure is not blamed on the last fault alone.
    this.isJudgedByFault = false;
    // All further requests and writes are the check's, so they must not count as the service's.
    await requests.look(cluster.endpoints);
    requests.isCounting = false;
    writes.isCounting = false;
    await this.supervisor.runCheck(command);
  }

  #startLoad(): void {
    const { faultsOver, plan } = this.#stage;
    if (plan.load !== null && !faultsOver.aborted) this.callers.startLoad(plan.load);
  }

  /** Runs the check while the load is stopped, so that it sees a service at rest. @throws {Error} if it cannot run. */
  async #checkEach(command: string, when: string): Promise<void> {
    const { cluster, faultsOver, mark, plan, requests, writes } = this.#stage;
    await this.callers.stopLoad();
    // The requests so far are counted now, because they are certainly not the check's.
    await requests.look(cluster.endpoints);
    if (faultsOver.aborted) return;

    mark("the check began");
    requests.beginCheck();
    const failure = await this.callers
      .check(command, plan.timeMs ?? CHECK_LIMIT_MS, faultsOver)
      .finally(() => this.#show(this.callers.output.check));
    await requests.look(cluster.endpoints);
    requests.endCheck();
    if (failure !== null)
      this.#fail(`the check did not pass for ${CHECK_LIMIT_MS / 1_000} s${when}, and ${failure}`);
    if (faultsOver.aborted) return;

    mark("the check passed");
    this.#startLoad();
    // The next fault waits until the load has made the service write again.
    if (plan.load !== null) await writes.next(1, SETTLE_MS, faultsOver);
  }

  #show(lines: readonly string[]): void {
    this.checkOutput = lines;
    for (const line of lines) this.#options.context.err.write(`${line}\n`);
  }

  #fail(reason: string): void {
    this.#options.onFailed(reason);
    this.supervisor.stop();
  }
}

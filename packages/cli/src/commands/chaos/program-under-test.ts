// The user's side of `raftkv chaos`: the program, the load of --load, and the checks. A plain program runs until it
// exits. With a check it is a *service*, which `stopService` ends after the faults.
import type { Context } from "../../base/context.js";
import { waitUntil } from "../../cluster-dir/wait.js";
import { Callers } from "./callers.js";
import type { Calms } from "./calms.js";
import { CheckEach } from "./check-each.js";
import { OutputRecorder } from "./output-recorder.js";
import { hasProgramFaults } from "./plan.js";
import { SETTLE_MS } from "./stage.js";
import type { Stage } from "./stage.js";
import { Supervisor } from "./supervisor.js";

/** A service gets this long to connect. The wait needs a limit, because a service does not end by itself. */
const CONNECT_MS = 120_000;

export interface ProgramOptions {
  /** Its environment leads the user's commands to the scratch cluster. */
  readonly context: Context;
  /** These are the periods without faults, in which leases can expire. */
  readonly calms: Calms;
  /** Is called if the program or a check has failed. It must end the faults. */
  readonly onFailed: (reason: string) => void;
  /** Is called if --check-each cannot be run. It must end the faults. */
  readonly onError: (error: Error) => void;
}

export class ProgramUnderTest {
  /** It starts and restarts the program's process. */
  readonly supervisor: Supervisor;
  readonly recorder: OutputRecorder;
  /** It runs the shell commands of --load and --check-each. */
  readonly callers: Callers;
  /** It is null without --check-each. */
  readonly checkEach: CheckEach | null;
  /** The last lines of the check that has failed. */
  checkOutput: readonly string[] = [];
  readonly #stage: Stage;
  readonly #options: ProgramOptions;

  constructor(stage: Stage, options: ProgramOptions) {
    const { calms, context, onFailed } = options;
    const { cluster, links, plan } = stage;
    this.#stage = stage;
    this.#options = options;
    this.callers = new Callers(context, cluster.dir);
    links.callerPids = () => this.callers.pids;
    this.checkEach = plan.checkEach === null ? null : this.#newCheckEach(plan.checkEach);
    this.recorder = new OutputRecorder(context, stage);
    this.supervisor = new Supervisor(stage, {
      context,
      recorder: this.recorder,
      fail: onFailed,
      onServiceEnded: () => void calms.noteOldLeases(),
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
    const needsWorkingProgram = hasProgramFaults(plan) || plan.checkEach !== null || plan.load !== null;
    if (needsWorkingProgram) await rest(SETTLE_MS);
    if (this.hasConnected) await this.checkEach?.run();
  }

  /** Lets a service finish its work after the last fault, and stops it. A failure meanwhile cuts that short. */
  async stopService(): Promise<void> {
    const { faultsOver, plan } = this.#stage;
    if (plan.check !== null && this.hasConnected)
      await this.#options.calms.lastCalm(() => this.callers.stopLoad());
    // The service is stopped only once it is up, so that one which keeps exiting still fails.
    await waitUntil(() => this.supervisor.isUp || faultsOver.aborted, { limitMs: Infinity });
    await this.callers.stopLoad();
    if (!faultsOver.aborted) this.supervisor.stop();
  }

  /** Runs the command of --check, once the service has ended. @throws {Error} if it cannot be run. */
  async runFinalCheck(command: string): Promise<void> {
    const { cluster, requests, writes } = this.#stage;
    // This check judges the whole run, so its failure is not blamed on the last fault alone.
    if (this.checkEach !== null) this.checkEach.isJudging = false;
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

  #newCheckEach(command: string): CheckEach {
    const { context, onError, onFailed } = this.#options;
    return new CheckEach(this.#stage, {
      command,
      callers: this.callers,
      startLoad: () => this.#startLoad(),
      onOutput: (lines) => {
        this.checkOutput = lines;
        for (const line of lines) context.err.write(`${line}\n`);
      },
      onFailed: (reason) => {
        onFailed(reason);
        this.supervisor.stop();
      },
      onError,
    });
  }
}

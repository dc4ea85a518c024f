// Carries out --check-each, a shell command that judges the running service before the first fault and after each one.
// The load of --load is stopped during a check, so that the check sees a service at rest.
import { CHECK_LIMIT_MS } from "./callers.js";
import type { Callers } from "./callers.js";
import { SETTLE_MS } from "./stage.js";
import type { Stage } from "./stage.js";

/** After a fault the check waits for the service's next write and then this long, since some bugs show only later. */
const BEFORE_CHECK_MS = 2_000;

export interface CheckEachOptions {
  /** The shell command. */
  readonly command: string;
  readonly callers: Callers;
  /** Starts the load of --load, if there is one. */
  readonly startLoad: () => void;
  /** Is called after every check, with its last lines if it has failed. */
  readonly onOutput: (lines: readonly string[]) => void;
  /** Is called if the check has failed. It must end the faults. */
  readonly onFailed: (reason: string) => void;
  /** Is called if the check cannot be run. It must end the faults. */
  readonly onError: (error: Error) => void;
}

export class CheckEach {
  /** Whether a failure of the service is blamed on `latestFault` alone, because the check passed before that fault. */
  isJudging = false;
  /** The kind of the latest fault that has begun, or null before the first. */
  latestFault: string | null = null;
  readonly #stage: Stage;
  readonly #options: CheckEachOptions;

  constructor(stage: Stage, options: CheckEachOptions) {
    this.#stage = stage;
    this.#options = options;
  }

  /** Stops the load, runs the check, and starts the load again if the check has passed. */
  async run(): Promise<void> {
    const { cluster, faultsOver, mark, plan, requests, rest, writes } = this.#stage;
    const { callers, onFailed, onOutput, startLoad } = this.#options;
    if (faultsOver.aborted) return;
    this.isJudging = true;
    if (this.latestFault !== null) {
      await writes.next(1, SETTLE_MS, faultsOver);
      await rest(BEFORE_CHECK_MS);
    }
    await callers.stopLoad();
    // The requests so far are counted now, because they are certainly not the check's.
    await requests.look(cluster.endpoints);
    if (faultsOver.aborted) return;

    mark("the check began");
    requests.beginCheck();
    const failure = await this.#tryUntilItPasses();
    await requests.look(cluster.endpoints);
    requests.endCheck();
    onOutput(callers.output.check);
    if (failure !== null) {
      const when = this.latestFault === null ? " before the first fault" : "";
      onFailed(`the check did not pass for ${CHECK_LIMIT_MS / 1_000} s${when}, and ${failure}`);
    }
    if (faultsOver.aborted) return;

    mark("the check passed");
    startLoad();
    // The next fault waits until the load has made the service write again.
    if (plan.load !== null) await writes.next(1, SETTLE_MS, faultsOver);
  }

  /** Returns how the check has failed. It returns null if the check has passed, or if the faults are over. */
  #tryUntilItPasses(): Promise<string | null> {
    const { faultsOver, plan } = this.#stage;
    const { callers, command, onError } = this.#options;
    return callers.check(command, plan.timeMs ?? CHECK_LIMIT_MS, faultsOver).catch((error: Error) => {
      onError(error);
      return null;
    });
  }
}

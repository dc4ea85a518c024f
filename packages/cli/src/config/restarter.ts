import { constants } from "node:os";
import { isDeepStrictEqual } from "node:util";
import type { Client } from "@raftkv/client";
import type { Context } from "../base/context.js";
import { ENDING_SIGNALS } from "../base/ending-signals.js";
import { Child, USER_SIGNALS } from "../child/child.js";
import { formatDuration } from "../input/duration.js";
import { Turn } from "./turn.js";
import type { Variables } from "./variables.js";

/** The pause before a failed program is started again doubles between these bounds. */
const PAUSE_MS = { first: 1_000, last: 30_000 };

export interface Wanted {
  readonly client: Client;
  readonly env: Variables;
}

interface RestartOptions {
  readonly command: readonly string[];
  readonly graceMs: number;
  readonly lock: string | null;
  readonly minUptimeMs: number;
}

/** One run of the program. `code` is null until all of its processes have exited. */
interface Run {
  readonly child: Child;
  readonly settings: Wanted;
  code: number | null;
}

/**
 * Keeps a program running with the newest settings. A program that exits by itself ends the restarter too, and is left to
 * the machine's supervisor. The exception is a copy that waits for its turn or has it: a supervisor would start it anew
 * with the doubtful settings.
 */
export class Restarter {
  readonly #context: Context;
  readonly #options: RestartOptions;
  #wanted: Wanted;
  #run: Run;
  /** Once this is true, the program is not started again. */
  #isEnding = false;
  #wake = (): void => undefined;

  /** Starts the program at once. A first start needs no turn, since it takes no serving copy away. */
  constructor(context: Context, first: Wanted, options: RestartOptions) {
    this.#context = context;
    this.#options = options;
    this.#wanted = first;
    this.#run = this.#start(first);
  }

  want(wanted: Wanted): void {
    const { client, env } = this.#wanted;
    if (wanted.client !== client || !isDeepStrictEqual(wanted.env, env)) this.#wanted = wanted;
    this.#wake();
  }

  /** Resolves with the exit code of the program's last run. */
  async ended(): Promise<number> {
    const { lock } = this.#options;
    const turn = lock === null ? null : new Turn(lock, (line) => this.#say(line));
    const onSignal = (signal: NodeJS.Signals): void => {
      // `Child` forwards the signal. A program may take SIGHUP for the order to reload, and go on.
      this.#isEnding ||= signal !== "SIGHUP" || this.#run.code !== null;
      this.#wake();
    };
    // Between two runs, a signal that is meant for the program must not end this process.
    const ignore = (): void => undefined;
    for (const signal of ENDING_SIGNALS) process.on(signal, onSignal);
    for (const signal of USER_SIGNALS) process.on(signal, ignore);
    try {
      if (turn !== null && !(await this.#firstRunStaysUp(turn))) return this.#run.code ?? 0;
      for (;;) {
        await this.#until(() => this.#isOutdated || this.#run.code !== null);
        if (!this.#isOutdated) return this.#run.code ?? 0;
        if (turn === null) await this.#restart();
        else if (await this.#waitFor(turn)) await this.#restartUntilUp(turn);
      }
    } finally {
      for (const signal of ENDING_SIGNALS) process.off(signal, onSignal);
      for (const signal of USER_SIGNALS) process.off(signal, ignore);
    }
  }

  get #isOutdated(): boolean {
    return !this.#isEnding && !isDeepStrictEqual(this.#run.settings.env, this.#wanted.env);
  }

  /** A supervisor may have replaced the copy that had the turn, so a first run renews or clears that copy's mark. */
  async #firstRunStaysUp(turn: Turn): Promise<boolean> {
    const run = this.#run;
    const renewal = turn.renewMark(this.#wanted.client);
    await this.#until(() => run.code !== null, this.#options.minUptimeMs);
    const markLease = await renewal;
    if (run.code !== null) return false;
    // A run with outdated settings proves nothing about a failure that began after it.
    if (isDeepStrictEqual(run.settings.env, this.#wanted.env)) await turn.clearMark(this.#wanted.client);
    else if (markLease !== null) await this.#wanted.client.revokeLease(markLease).catch(() => undefined);
    return true;
  }

  /** Keeps the program running with its old settings meanwhile. Returns false if the new ones are withdrawn. */
  async #waitFor(turn: Turn): Promise<boolean> {
    this.#say("the settings have changed; waiting for the turn to restart");
    const wanted = this.#wanted;
    const withdrawn = new AbortController();
    let hasTurn = false;
    const taking = turn
      .take(wanted.client, withdrawn.signal)
      .then((isTaken) => (hasTurn = isTaken))
      .finally(() => this.#wake());
    const isOver = (): boolean => hasTurn || this.#isEnding || this.#wanted !== wanted;
    while (!isOver()) {
      await this.#until(() => isOver() || this.#run.code !== null);
      if (this.#run.code === 0) this.#isEnding = true;
      if (isOver()) break;
      this.#say(
        `${this.#run.child.program} has exited with ${this.#run.code}; starting it again with its old settings`,
      );
      await this.#until(() => this.#isEnding, PAUSE_MS.first);
      if (!this.#isEnding) this.#run = this.#start(this.#run.settings);
    }
    withdrawn.abort();
    await taking;
    if (hasTurn && !this.#isEnding && this.#wanted === wanted) return true;
    if (hasTurn) await turn.clearMark(wanted.client);
    await turn.pass();
    return false;
  }

  async #restartUntilUp(turn: Turn): Promise<void> {
    const isOver = (): boolean => this.#isEnding || this.#isOutdated;
    for (let pauseMs = PAUSE_MS.first; !this.#isEnding;) {
      await this.#restart();
      const run = this.#run;
      await this.#until(() => isOver() || run.code !== null, this.#options.minUptimeMs);
      if (isOver()) continue;
      if (run.code === null) {
        await turn.clearMark(this.#wanted.client);
        this.#say(`${run.child.program} has stayed up; passing the turn on`);
        break;
      }
      const again = `it is started again in ${formatDuration(pauseMs)}, or when the settings change`;
      this.#say(
        `warning: ${run.child.program} has exited with ${run.code}, so this copy keeps the turn; ${again}`,
      );
      await turn.mark(this.#wanted.client).catch(() => undefined);
      await this.#until(isOver, pauseMs);
      pauseMs = Math.min(2 * pauseMs, PAUSE_MS.last);
    }
    await turn.pass();
  }

  async #restart(): Promise<void> {
    const run = this.#run;
    if (this.#isOutdated) this.#say(`restarting ${run.child.program} with new settings`);
    run.child.terminate();
    await this.#until(() => run.code !== null);
    if (!this.#isEnding) this.#run = this.#start(this.#wanted);
  }

  #start(settings: Wanted): Run {
    const { command, graceMs } = this.#options;
    const child = new Child(command, this.#context, {
      graceMs,
      env: settings.env,
      endsWithCommand: true,
      isService: true,
    });
    const run: Run = { child, settings, code: null };
    const onFailure = (error: unknown): number => {
      this.#say(`error: ${child.program} cannot be run: ${(error as Error).message}`);
      return 126;
    };
    const onEnd = (code: number): void => {
      run.code = code;
      this.#isEnding ||= code === 128 + constants.signals.SIGHUP;
      this.#wake();
    };
    void child.run().catch(onFailure).then(onEnd);
    return run;
  }

  async #until(isOver: () => boolean, limitMs: number | null = null): Promise<void> {
    const limit = { hasPassed: false };
    const onLimit = (): void => {
      limit.hasPassed = true;
      this.#wake();
    };
    const timer = limitMs === null ? undefined : setTimeout(onLimit, limitMs);
    while (!isOver() && !limit.hasPassed) await new Promise<void>((resolve) => (this.#wake = resolve));
    clearTimeout(timer);
  }

  #say(line: string): void {
    this.#context.err.write(`${line}\n`);
  }
}

import { isDeepStrictEqual } from "node:util";
import { formatDuration } from "@raftkv/base/command";
import type { Wanted } from "../environments.js";
import { RETRY_MS, pause } from "../follow.js";
import type { Variables } from "../variables.js";
import { Presence } from "./presence.js";
import type { Report } from "./presence.js";
import { Turn } from "./turn.js";

/** The pause before a failed program is started again doubles between these bounds. */
const PAUSE_MS = { first: 1_000, last: 30_000 };
/** A check gets `one` to answer. A program has failed if none has passed within `all` after the minimum uptime. */
const CHECK_MS = { one: 3_000, all: 60_000 };
/** An outage delays the end of a copy by at most this long. */
const LEAVE_MS = 3_000;
const PROVEN_MAX = 100;
/** A shell reports these exit codes for a program that SIGHUP or SIGQUIT has killed. */
const SIGNALLED = new Set([129, 131]);

export interface Program {
  readonly name: string;
  /** `ended` resolves with the exit code once all of the program's processes have exited. */
  start(env: Variables): { readonly ended: Promise<number>; readonly stop: () => void };
}

/** How a copy takes turns with others. */
export interface Fleet {
  readonly prefix: string;
  readonly lock: string;
  readonly name: string;
  readonly minUptimeMs: number;
  readonly check: ((signal: AbortSignal) => Promise<boolean>) | null;
}

interface RestartOptions {
  readonly program: Program;
  readonly graceMs: number;
  readonly fleet: Fleet | null;
  readonly say: (line: string) => void;
}

/** One run of the program. `code` is null until it has ended. */
interface Run extends Pick<Report, "state" | "why"> {
  readonly stop: () => void;
  /** The newest settings that give the run's environment. */
  settings: Wanted;
  code: number | null;
}

/**
 * Keeps a program running with the newest settings. A program that exits by itself ends the restarter too, and is left to
 * the machine's supervisor. The exception is a copy that waits for its turn or has it: a supervisor would start it anew
 * with the doubtful settings.
 */
export class Restarter {
  readonly #options: RestartOptions;
  readonly #presence: Presence | null;
  readonly #began: number;
  /** The digests of the settings with which the program has stayed up, the latest last. */
  readonly #proven: string[] = [];
  #wanted: Wanted;
  #run: Run;
  /** Once this is true, the program is not started again. */
  #isEnding = false;
  /** This runs for the grace period after a signal that the program may take for the order to exit. */
  #signalTimer: NodeJS.Timeout | undefined;
  #wake = (): void => undefined;

  /** Starts the program at once. A first start needs no turn, since it takes no serving copy away. */
  constructor(first: Wanted, options: RestartOptions) {
    const { fleet, say } = (this.#options = options);
    this.#presence = fleet && new Presence(fleet.lock, fleet.name, say);
    this.#wanted = first;
    this.#began = first.revision;
    this.#run = this.#start(first, { state: "starting" });
  }

  want(wanted: Wanted): void {
    if (wanted.client === this.#wanted.client && wanted.revision < this.#wanted.revision) return;
    this.#wanted = wanted;
    if (isDeepStrictEqual(wanted.env, this.#run.settings.env)) this.#run.settings = wanted;
    this.#note({});
    this.#wake();
  }

  /** Takes note of a signal that was forwarded. SIGHUP may ask for a reload, and SIGQUIT for a thread dump. */
  signalled(signal: NodeJS.Signals): void {
    const { graceMs, program, say } = this.#options;
    this.#isEnding ||=
      signal === "SIGTERM" ||
      signal === "SIGINT" ||
      (this.#run.code !== null && !(signal === "SIGHUP" && this.#isOutdated));
    const onSurvived = (): void => {
      if (this.#isEnding) say(`warning: ${program.name} goes on after ${signal}, but gets no more releases`);
      this.#signalTimer = undefined;
      this.#wake();
    };
    if (signal === "SIGINT" || signal === "SIGQUIT") {
      clearTimeout(this.#signalTimer);
      this.#signalTimer = setTimeout(onSurvived, graceMs).unref();
    }
    this.#wake();
  }

  /** Resolves with the exit code of the program's last run. */
  async ended(): Promise<number> {
    const { fleet, say } = this.#options;
    if (fleet === null) return this.#follow(() => this.#restart());
    const ended = new AbortController();
    const turn = new Turn({
      ...fleet,
      say,
      proven: this.#proven,
      newest: () => this.#wanted,
      ended: ended.signal,
    });
    while (!(await this.#staysUp(fleet, turn, false)) && this.#run.code === null && !this.#isEnding) {
      // The check has never passed, but the program may serve all the same.
      if (!turn.isInherited && !(await this.#waitFor(turn))) continue;
      await this.#restartUntilUp(fleet, turn);
      break;
    }
    const inTurn = async (): Promise<void> => {
      if (await this.#waitFor(turn)) await this.#restartUntilUp(fleet, turn);
    };
    const code = this.#run.code ?? (await this.#follow(inTurn));
    const crash = code === 0 || this.#isEnding ? null : `it has exited with ${code}`;
    // A copy that is stopped just after an undo leaves no doubt behind.
    if (this.#run.state === "starting" && this.#run.settings.digest === this.#proven.at(-1)) turn.pass(null);
    const leaving = Promise.all([turn.leave(), this.#presence?.leave(crash)]);
    await Promise.race([leaving, pause(LEAVE_MS, ended.signal)]);
    ended.abort();
    return code;
  }

  get #isOutdated(): boolean {
    if (this.#isEnding || this.#signalTimer !== undefined) return false;
    return !isDeepStrictEqual(this.#run.settings.env, this.#wanted.env);
  }

  async #follow(restart: () => Promise<void>): Promise<number> {
    for (;;) {
      await this.#until(() => this.#isOutdated || this.#run.code !== null);
      if (!this.#isOutdated) return this.#run.code ?? 0;
      await restart();
    }
  }

  /** Keeps the program running with its old settings meanwhile. Returns false if the new ones are withdrawn. */
  async #waitFor(turn: Turn): Promise<boolean> {
    const { program, say } = this.#options;
    say("the settings have changed; waiting for the turn to restart");
    const withdrawn = new AbortController();
    let hasTurn = false;
    const onTaken = (marked: Wanted | null): void => {
      hasTurn = marked !== null;
      if (marked !== null) this.want(marked);
      this.#wake();
    };
    void turn.take(withdrawn.signal).then(onTaken);
    const isOver = (): boolean => hasTurn || !this.#isOutdated;
    while (!isOver()) {
      await this.#until(() => isOver() || this.#run.code !== null);
      if (this.#run.code === 0) this.#isEnding = true;
      if (isOver()) break;
      say(`${program.name} has exited with ${this.#run.code}; starting it again with its old settings`);
      await this.#until(() => this.#isEnding, PAUSE_MS.first);
      if (!this.#isEnding) this.#run = this.#start(this.#run.settings, this.#run);
    }
    if (hasTurn && this.#isOutdated) return true;
    withdrawn.abort();
    turn.pass(null);
    return false;
  }

  async #restartUntilUp(fleet: Fleet, turn: Turn): Promise<void> {
    const { program, say } = this.#options;
    for (let pauseMs = PAUSE_MS.first; !this.#isEnding;) {
      await this.#restart(turn);
      if (await this.#staysUp(fleet, turn, true))
        return say(`${program.name} has stayed up; passing the turn on`);
      const { code } = this.#run;
      if (this.#isEnding || this.#isOutdated) continue;
      this.#note({ state: "failed", why: `it has exited with ${code}` });
      const again = `it is started again in ${formatDuration(pauseMs)}, or when the settings change`;
      say(`warning: ${program.name} has exited with ${code}, so this copy keeps the turn; ${again}`);
      await this.#until(() => this.#isEnding || this.#isOutdated, pauseMs);
      pauseMs = Math.min(2 * pauseMs, PAUSE_MS.last);
    }
  }

  /** Waits until the run has proved its settings, and passes the turn on. Returns false if it ends or is outdated first. */
  async #staysUp({ check, minUptimeMs }: Fleet, turn: Turn, hasTurn: boolean): Promise<boolean> {
    const run = this.#run;
    const mayFollow = (): boolean => hasTurn || run.state === "failed";
    const isOver = (): boolean => this.#isEnding || run.code !== null || (this.#isOutdated && mayFollow());
    if (isOver()) return false;
    this.#note({});
    if (!hasTurn) void turn.keep(false);
    const renewal = setInterval(() => void turn.keep(hasTurn), PAUSE_MS.last);
    await this.#until(isOver, minUptimeMs);
    const failsAtMs = performance.now() + CHECK_MS.all;
    while (!isOver() && (await check?.(AbortSignal.timeout(CHECK_MS.one))) === false) {
      if (performance.now() >= failsAtMs)
        this.#note({ state: "failed", why: "its check does not pass, and its log says why" });
      await this.#until(isOver, RETRY_MS);
    }
    clearInterval(renewal);
    if (isOver()) return false;
    this.#note({ state: "up", why: undefined });
    turn.pass(run.settings);
    return true;
  }

  async #restart(turn?: Turn): Promise<void> {
    const run = this.#run;
    if (this.#isOutdated) this.#options.say(`restarting ${this.#options.program.name} with new settings`);
    run.stop();
    await this.#until(() => run.code !== null);
    // The settings may have changed since the mark was set, which must not look older than they are.
    if (turn !== undefined && !this.#isEnding) await Promise.race([turn.keep(true), pause(RETRY_MS)]);
    // Settings that have failed stay so, until a run with them has stayed up.
    const isRetry = run.state === "failed" && !this.#isOutdated;
    if (!this.#isEnding) this.#run = this.#start(this.#wanted, isRetry ? run : { state: "starting" });
  }

  #start(settings: Wanted, { state, why }: Pick<Report, "state" | "why">): Run {
    const { ended, stop } = this.#options.program.start(settings.env);
    const run: Run = { stop, settings, state, why, code: null };
    const onEnd = (code: number): void => {
      run.code = code;
      this.#isEnding ||= SIGNALLED.has(code) || this.#signalTimer !== undefined;
      this.#wake();
    };
    void ended.then(onEnd);
    return run;
  }

  /** Changes the state of the run, and lets `config status` know. */
  #note(news: Partial<Pick<Report, "state" | "why">>): void {
    const { settings, state, why } = Object.assign(this.#run, news);
    const { digest, overridden, writtenAt: revision } = settings;
    if (state === "up" && digest !== this.#proven.at(-1)) this.#proven.push(digest);
    if (this.#proven.length > PROVEN_MAX) this.#proven.shift();
    const past = { lastUp: this.#proven.at(-1), began: this.#began };
    const prefix = this.#options.fleet?.prefix ?? "";
    this.#presence?.report(this.#wanted.client, {
      prefix,
      digest,
      revision,
      state,
      why,
      overridden,
      ...past,
    });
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
}

import { spawn } from "node:child_process";
import type { ChildProcessByStdio } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import type { Readable, Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * How long `GroupSignalProbe` waits for its `cat` process. After that it assumes that the command did not get the
 * signal, because a duplicate signal is better than a lost one.
 */
const ANSWER_MS = 1_000;
/** systemd signals the main process of a unit first, and the others one by one within this time. */
const SPREAD_MS = 100;

/**
 * Checks whether this process has a controlling terminal. If so, the command must stay in our process group. Node.js
 * can create a group only by starting a new session, which has no terminal, and programs such as ssh and sudo need the
 * terminal for their prompts.
 */
export function hasTerminal(): boolean {
  try {
    closeSync(openSync("/dev/tty", constants.O_RDONLY | constants.O_NONBLOCK));
    return true;
  } catch {
    return false;
  }
}

type Cat = ChildProcessByStdio<Writable, Readable, null>;

function startCat(detached: boolean): Cat {
  // `ulimit` prevents a core dump on SIGQUIT.
  const cat = spawn("/bin/sh", ["-c", "ulimit -c 0; exec cat"], {
    stdio: ["pipe", "pipe", "ignore"],
    detached,
  });
  // Errors can be ignored, because a `cat` that failed simply does not respond.
  for (const part of [cat, cat.stdin]) part.on("error", () => undefined);
  return cat;
}

/**
 * Finds out whether a signal was sent only to this process (`kill`), or to the command too: to our process group
 * (Ctrl-C), or to every process of a unit (systemd). A second signal makes many programs skip their cleanup. Node.js
 * cannot tell the cases apart, so this class runs a `cat` beside the command and checks whether the signal killed it.
 */
export class GroupSignalProbe {
  readonly #isDetached: boolean;
  #cat: Cat;
  /** Checks share one `cat`, so each waits for the one before. */
  #lastCheck: Promise<unknown> = Promise.resolve();
  #isClosed = false;
  #endedMs = Infinity;

  /** @param isDetached whether the command has a session of its own, where a signal to our group does not reach it. */
  constructor(isDetached: boolean) {
    this.#isDetached = isDetached;
    this.#cat = this.#start();
  }

  #start(): Cat {
    this.#endedMs = Infinity;
    return startCat(this.#isDetached).once("exit", () => (this.#endedMs = performance.now()));
  }

  /** Checks whether the signal that this process just received has reached the `cat` too. */
  reachedGroup(signal: NodeJS.Signals): Promise<boolean> {
    const spread = sleep(SPREAD_MS);
    // A `cat` that somebody has killed earlier is no witness.
    const sinceMs = performance.now() - ANSWER_MS;
    const answer = this.#lastCheck.then(async () => {
      await spread;
      const cat = this.#cat;
      if (!hasEnded(cat)) await echoOrEnd(cat);
      const hasReached = cat.signalCode === signal && this.#endedMs >= sinceMs;
      if (hasEnded(cat) && !this.#isClosed) this.#cat = this.#start();
      return hasReached;
    });
    this.#lastCheck = answer;
    return answer;
  }

  close(): void {
    this.#isClosed = true;
    this.#cat.kill("SIGKILL");
  }
}

function hasEnded(cat: Cat): boolean {
  return cat.exitCode !== null || cat.signalCode !== null;
}

/** Sends `cat` a line and waits for the echo or its exit. A pending signal kills `cat` before it can echo. */
function echoOrEnd(cat: Cat): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      cat.off("exit", done);
      cat.stdout.off("data", done);
      resolve();
    };
    const timer = setTimeout(done, ANSWER_MS);
    cat.on("exit", done);
    cat.stdout.on("data", done);
    cat.stdin.write("\n");
  });
}

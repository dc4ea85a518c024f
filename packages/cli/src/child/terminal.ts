import { spawn } from "node:child_process";
import type { ChildProcessByStdio } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import type { Readable, Writable } from "node:stream";

/**
 * How long `GroupSignalProbe` waits for its `cat` process. After that it assumes that the command did not get the
 * signal, because a duplicate signal is better than a lost one.
 */
const ANSWER_MS = 1_000;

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

function startCat(): Cat {
  // `ulimit` prevents a core dump on SIGQUIT.
  const cat = spawn("/bin/sh", ["-c", "ulimit -c 0; exec cat"], { stdio: ["pipe", "pipe", "ignore"] });
  // Errors can be ignored, because a `cat` that failed simply does not respond.
  for (const part of [cat, cat.stdin]) part.on("error", () => undefined);
  return cat;
}

/**
 * Finds out whether a signal was sent to our whole process group (Ctrl-C) or only to this process (`kill -INT`). In the
 * first case the command has the signal already, and a second SIGINT makes many programs skip their cleanup. Node.js
 * cannot tell the cases apart, so this class runs a `cat` in the group and checks whether the signal killed it.
 */
export class GroupSignalProbe {
  #cat = startCat();
  /** Checks share one `cat`, so each waits for the one before. */
  #lastCheck: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  /** Checks whether the signal that this process just received was sent to its whole process group. */
  reachedGroup(signal: NodeJS.Signals): Promise<boolean> {
    const answer = this.#lastCheck.then(async () => {
      const cat = this.#cat;
      if (!hasEnded(cat)) await echoOrEnd(cat);
      if (hasEnded(cat) && !this.#isClosed) this.#cat = startCat();
      return cat.signalCode === signal;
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

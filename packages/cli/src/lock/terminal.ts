import { spawn } from "node:child_process";
import type { ChildProcessByStdio } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import type { Readable, Writable } from "node:stream";

/** A witness that does not answer within this is taken not to have heard: a signal twice is better than never. */
const ANSWER_MS = 1_000;

/**
 * Whether this process has a controlling terminal. Redirections do not tell: ssh, sudo and psql ask for passwords at /dev/tty.
 * Node.js can give a child a group only together with a session, and that has no terminal.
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
  // SIGQUIT would leave a core file.
  const cat = spawn("/bin/sh", ["-c", "ulimit -c 0; exec cat"], { stdio: ["pipe", "pipe", "ignore"] });
  // One that cannot be started, or has ended, has no answer; nothing else follows from it.
  for (const part of [cat, cat.stdin]) part.on("error", () => undefined);
  return cat;
}

/**
 * Tells Ctrl-C, which the command has heard as well, from `kill -INT`, which it has not: to many programs a second SIGINT means "do not tidy up".
 * Node.js does not say who sent a signal. So a `cat` stands in our group, and a signal to the group ends it.
 */
export class GroupWitness {
  #cat = startCat();
  #asked: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  /** Whether the signal that this process has just got went to its whole group. */
  heard(signal: NodeJS.Signals): Promise<boolean> {
    const answer = this.#asked.then(async () => {
      const cat = this.#cat;
      if (!hasEnded(cat)) await echoOrEnd(cat);
      if (hasEnded(cat) && !this.#isClosed) this.#cat = startCat();
      return cat.signalCode === signal;
    });
    this.#asked = answer;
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

/** A signal that is pending ends it before it can give the line back. */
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

// A process that has lost its parent is recognized by a mark, which is a variable in its environment. Reading the
// environment of a process blocks while that process hangs, as on a dead network mount. So `grep` reads it for us.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { idOf } from "./process-table.js";
import type { ProcessRow } from "./process-table.js";

/** A process whose environment cannot be read within this time counts as unmarked. */
const ANSWER_MS = 10_000;

export async function hasMark(pid: number, mark: string): Promise<boolean> {
  const grep = spawn("grep", ["-qF", mark, `/proc/${pid}/environ`], {
    // In its own session, it is safe from Ctrl-C.
    detached: true,
    stdio: "ignore",
    env: { PATH: `/usr/bin:/bin:${process.env["PATH"] ?? ""}` },
    signal: AbortSignal.timeout(ANSWER_MS),
    killSignal: "SIGKILL",
  });
  const [code] = (await once(grep, "exit").catch(() => [null])) as [number | null];
  grep.unref();
  return code === 0;
}

/** Asks once for each process whether it has the mark, and remembers the answers. */
export class Marks {
  readonly #mark: string;
  readonly #answers = new Map<string, boolean>();
  readonly #questions = new Map<ProcessRow, Promise<boolean>>();

  constructor(mark: string) {
    this.#mark = mark;
  }

  get isAsking(): boolean {
    return this.#questions.size > 0;
  }

  isOn(row: ProcessRow): boolean {
    return this.#answers.get(idOf(row)) === true;
  }

  ask(row: ProcessRow): void {
    if (this.#answers.has(idOf(row))) return;
    this.#answers.set(idOf(row), false);
    const answer = hasMark(row.pid, this.#mark).then((isMarked) => {
      this.#answers.set(idOf(row), isMarked);
      this.#questions.delete(row);
      return isMarked;
    });
    this.#questions.set(row, answer);
  }

  /** Calls `onFound` for each process whose open question is answered with yes. */
  whenFound(onFound: (row: ProcessRow) => void): void {
    for (const [row, answer] of this.#questions) void answer.then((isMarked) => isMarked && onFound(row));
  }
}

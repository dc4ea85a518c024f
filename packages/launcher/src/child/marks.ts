// A process that has lost its parent is recognized by a mark, which is a variable in its environment. Reading the
// environment of a process blocks while that process hangs, as on a dead network mount. So `grep` reads it for us.
import { spawn } from "node:child_process";
import { idOf } from "../base/process-table.js";
import type { ProcessRow } from "../base/process-table.js";

/**
 * Prints the files that match `$0`, and then an empty line. One `grep` reads them all. If that takes a second, each
 * file gets its own, so that a hung one hides no other. A file that has not been read 9 seconds later has no mark.
 */
const SEARCH = `end() { echo; kill -9 0; }
  (sleep 1; for file; do grep -l "$0" "$file" & done; sleep 9; end) &
  grep -l "$0" "$@"; end`;

type OnFound = (rows: readonly ProcessRow[]) => void;

/** Asks once for each process whether it has the mark, and remembers the answers. */
export class Marks {
  readonly #pattern: string;
  readonly #answers = new Map<string, boolean>();
  /** Each running search has a list of listeners. */
  readonly #searches = new Set<OnFound[]>();

  constructor(mark: string) {
    // The mark becomes a pattern, because `grep -F` of some builds of BusyBox reads only up to the first NUL.
    this.#pattern = mark.replaceAll(/[$*.[\\^]/g, "\\$&");
  }

  get isAsking(): boolean {
    return this.#searches.size > 0;
  }

  isOn(row: ProcessRow): boolean {
    return this.#answers.get(idOf(row)) === true;
  }

  async ask(candidates: readonly ProcessRow[]): Promise<void> {
    const rows = candidates.filter((row) => !this.#answers.has(idOf(row)));
    if (rows.length === 0) return;
    for (const row of rows) this.#answers.set(idOf(row), false);
    const listeners: OnFound[] = [];
    this.#searches.add(listeners);
    const search = spawn("/bin/sh", ["-c", SEARCH, this.#pattern, ...rows.map(fileOf)], {
      // In its own session, it is safe from Ctrl-C, and `kill 0` reaches nobody else.
      detached: true,
      stdio: ["ignore", "pipe", "ignore"],
      env: { PATH: `/usr/bin:/bin:${process.env["PATH"] ?? ""}` },
    }).on("error", () => undefined);
    let text = "";
    for await (const chunk of search.stdout) {
      text += String(chunk);
      const found = rows.filter((row) => !this.isOn(row) && text.includes(fileOf(row)));
      for (const row of found) this.#answers.set(idOf(row), true);
      if (found.length > 0) for (const onFound of listeners) onFound(found);
      // A hung `grep` may survive SIGKILL, and keep the pipe open.
      if (/(?:^|\n)\n/.test(text)) break;
    }
    this.#searches.delete(listeners);
  }

  /** Calls `onFound` with each batch of processes that a running search finds. */
  whenFound(onFound: OnFound): void {
    for (const listeners of this.#searches) listeners.push(onFound);
  }
}

const fileOf = ({ pid }: ProcessRow): string => `/proc/${pid}/environ`;

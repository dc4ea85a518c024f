// `--since 10m` selects different changes each time that it is run. So `kv revert` keeps a note in a local file while
// it runs. After an interruption, the same command finds the note and continues with the period that it first selected.
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import type { Context } from "../../base/context.js";

/** A note is ignored if the new command's period begins this long after the note was written, or later. */
const CONTINUES_MS = 3_600_000;

export interface Span {
  readonly since?: Date;
  readonly until?: Date;
  readonly fromRevision?: number;
  readonly toRevision?: number;
}

/** A revert that has begun, with the cluster's revision at that moment. */
export interface Begun {
  readonly span: Span;
  readonly revision: number;
}

export class RevertNote {
  readonly #path: () => string;
  readonly #typed: string;

  /** `subject` names the cluster, the keys and the author, and `typed` holds the span as the user gave it. */
  constructor({ env }: Context, { subject, typed }: { subject: unknown; typed: unknown }) {
    const name = `revert-${createHash("sha256").update(JSON.stringify(subject)).digest("hex").slice(0, 32)}.json`;
    this.#path = () =>
      join(env["XDG_STATE_HOME"] || join(env["HOME"] || homedir(), ".local", "state"), "raftkv", name);
    this.#typed = JSON.stringify(typed);
  }

  /**
   * Returns the interrupted run if this command continues it. `fresh` is the period that the command would select now.
   */
  read(fresh: Span): Begun | null {
    return attempt(() => {
      const { atMs, begun, typed } = JSON.parse(readFileSync(this.#path(), "utf8"), (name, value: string) =>
        name === "since" || name === "until" ? new Date(value) : value,
      ) as { atMs: number; begun: Begun; typed: string };
      return typed === this.#typed && Number(fresh.since ?? 0) < atMs + CONTINUES_MS ? begun : null;
    });
  }

  /** Returns false if the note cannot be written, as without a home directory. The revert must still work then. */
  write(begun: Begun): boolean {
    return (
      attempt(() => {
        mkdirSync(dirname(this.#path()), { recursive: true, mode: 0o700 });
        writeFileSync(this.#path(), JSON.stringify({ atMs: Date.now(), begun, typed: this.#typed }));
      }) !== null
    );
  }

  remove(): void {
    attempt(() => rmSync(this.#path()));
  }
}

function attempt<Result>(act: () => Result): Result | null {
  try {
    return act();
  } catch {
    return null;
  }
}

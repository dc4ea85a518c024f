// `--since 10m` selects different changes each time that it is run. So `kv revert` keeps a note in a local file while
// it runs. After an interruption, the same command finds the note and continues with the period that it first selected.
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import type { Context } from "@raftkv/base/command";

/** A period that begins at least this long after the note was written is about another incident, and ignores it. */
const CONTINUES_MS = 3_600_000;

/** The period whose changes are reverted. Each of its ends is a time or a revision. */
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

  /**
   * @param subject the cluster, the keys and the author. Its hash names the file, so unrelated reverts share no note.
   * @param typed the period as the user typed it. Only a command with the same text continues the noted run.
   */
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
    return nullOnError(() => {
      const { atMs, begun, typed } = JSON.parse(readFileSync(this.#path(), "utf8"), (name, value: string) =>
        name === "since" || name === "until" ? new Date(value) : value,
      ) as { atMs: number; begun: Begun; typed: string };
      return typed === this.#typed && Number(fresh.since ?? 0) < atMs + CONTINUES_MS ? begun : null;
    });
  }

  /** Returns false if the note cannot be written, as without a home directory. The revert must still work then. */
  write(begun: Begun): boolean {
    return (
      nullOnError(() => {
        mkdirSync(dirname(this.#path()), { recursive: true, mode: 0o700 });
        writeFileSync(this.#path(), JSON.stringify({ atMs: Date.now(), begun, typed: this.#typed }));
      }) !== null
    );
  }

  remove(): void {
    nullOnError(() => rmSync(this.#path()));
  }
}

function nullOnError<Result>(act: () => Result): Result | null {
  try {
    return act();
  } catch {
    return null;
  }
}

import { inspectLog } from "raft-ts";
import type { Configuration, Frame, LogBase } from "raft-ts";
import { DataDirectoryError } from "../base/errors.js";
import { partOf } from "../data-dir/move-aside.js";
import { FIRST_GROUP } from "../group/open-group.js";
import { configurationOf } from "../group/writes/entry-bodies.js";

/** A place in a log. Two logs that share one are equal up to it (§5.3). */
export interface Position {
  readonly index: number;
  readonly term: number;
}

/** Compares the ends of two logs as an election does (§5.4.1). */
export function isNewer(one: Position, other: Position): boolean {
  return one.term > other.term || (one.term === other.term && one.index > other.index);
}

/** Reads a survivor's write-ahead log without a lock and without changing it, so the node may be running. */
export class SurvivorLog {
  readonly name: string;
  readonly base: LogBase;
  readonly end: Position;
  /** The latest configuration, whether or not it is committed (R21). */
  readonly configuration: Configuration;
  readonly #dir: string;
  /** The first entry of each term. */
  readonly #terms: readonly Position[];

  private constructor(
    facts: Pick<SurvivorLog, "name" | "base" | "configuration">,
    dir: string,
    terms: Position[],
    lastIndex: number,
  ) {
    this.name = facts.name;
    this.base = facts.base;
    this.configuration = facts.configuration;
    this.#dir = dir;
    this.#terms = terms;
    this.end = { index: lastIndex, term: this.#termAt(lastIndex) };
  }

  static async read(name: string, dataDir: string): Promise<SurvivorLog> {
    const dir = partOf(dataDir, "wal");
    let base = null as LogBase | null;
    let terms: Position[] = [];
    let configurations: { readonly index: number; readonly configuration: Configuration }[] = [];
    const { groups } = await inspectLog({
      dir,
      onWritten(written) {
        if ("index" in written) return void (base = written);
        // An append replaces all entries from its first one on.
        const isKept = ({ index }: { index: number }): boolean => index < (written[0]?.index ?? Infinity);
        [terms, configurations] = [terms.filter(isKept), configurations.filter(isKept)];
        for (const frame of written) {
          const { index, kind, term } = frame;
          if (term !== terms.at(-1)?.term) terms.push({ index, term });
          if (kind === "configuration") configurations.push({ index, configuration: configurationOf(frame) });
        }
      },
    });
    const lastIndex = groups.find(({ group }) => group === FIRST_GROUP)?.lastIndex;
    if (base === null || lastIndex === undefined)
      throw new DataDirectoryError(
        "NO_DATA",
        `${dataDir} has no log: use another survivor, or restore a backup`,
      );
    const baseIndex = base.index;
    const { configuration } =
      configurations.findLast(({ index }) => index > baseIndex && index <= lastIndex) ?? base;
    return new SurvivorLog({ name, base, configuration }, dir, terms, lastIndex);
  }

  holds({ index, term }: Position): boolean {
    return index >= this.base.index && index <= this.end.index && this.#termAt(index) === term;
  }

  /** Passes the entries in (`after`, `last`] to `take`, in order. */
  async entries(
    after: number,
    last: number,
    take: (frames: readonly Frame[]) => Promise<void> | void,
  ): Promise<void> {
    let next = after + 1;
    await inspectLog({
      dir: this.#dir,
      onWritten: async (written) => {
        if ("index" in written) return;
        const frames = written.filter(
          (frame) => frame.index >= next && frame.index <= last && this.holds(frame),
        );
        if (frames[0]?.index !== next) return;
        next += frames.length;
        await take(frames);
      },
    });
  }

  #termAt(index: number): number {
    return index === this.base.index
      ? this.base.term
      : (this.#terms.findLast((first) => first.index <= index)?.term ?? 0);
  }
}

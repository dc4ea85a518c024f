import { EntrySizes } from "../core/entry-sizes.js";
import { logIndex } from "../core/types.js";
import type { LogBase, LogIndex, TermRun } from "../core/types.js";
import { Frame } from "../frame.js";
import { TermRuns } from "./term-runs.js";

/** The metadata of the recovered entries above the base, from which the Raft core starts. */
export interface RecoveredShapes {
  readonly from: LogIndex;
  /** Exclusive. Equal to `from` when the log is empty. */
  readonly to: LogIndex;
  readonly runs: readonly TermRun[];
  /** The frame sizes. The core takes ownership of this object. */
  readonly sizes: EntrySizes;
  /** Copies of the configuration entries, in order. The caller decodes their bodies (R21). */
  readonly configurations: readonly Frame[];
}

/** Collects entry metadata during recovery, in bounded memory however long the log is. */
export class ShapeBuilder {
  readonly runs = new TermRuns();
  #sizes = new EntrySizes(1);
  #from = 1;
  #to = 1;
  #configurations: Frame[] = [];

  /** Adds consecutive entries, replacing all existing entries from the first one's index on. */
  add(frames: readonly Frame[]): void {
    const first = frames[0];
    if (first === undefined) return;
    if (first.index < this.#from) this.#restart(first.index);
    else if (first.index < this.#to) this.#truncate(first.index);
    for (const frame of frames) {
      this.runs.add(frame.index, frame.term);
      this.#sizes.append(frame.index, frame.size);
      this.#to += 1;
      if (frame.kind === "configuration") this.#configurations.push(copyOf(frame));
    }
    // Let the sizes become approximate. Only entries that a leader appends in its current term need exact sizes (R14),
    // and recovered entries are from earlier terms.
    this.#sizes.settle(this.#to - 1);
  }

  /** `lastIndex` is the log's last index once the base is set. */
  setBase(base: LogBase, lastIndex: LogIndex): void {
    if (lastIndex <= base.index) this.#restart(base.index + 1);
    // Recovery has not seen the entries up to `lastIndex`, so compaction must have deleted their segments. They can be
    // skipped, because a later base record will mark them as compacted (W5).
    else if (lastIndex >= this.#to) this.#restart(lastIndex + 1);
    else {
      this.#truncate(logIndex(lastIndex + 1));
      this.#dropThrough(base.index);
    }
  }

  finish(): RecoveredShapes {
    return {
      from: logIndex(this.#from),
      to: logIndex(this.#to),
      runs: this.runs.toRuns(logIndex(this.#to - 1)),
      sizes: this.#sizes,
      configurations: this.#configurations,
    };
  }

  #truncate(from: LogIndex): void {
    this.runs.truncate(from);
    this.#sizes.truncate(from);
    this.#to = from;
    this.#configurations = this.#configurations.filter((frame) => frame.index < from);
  }

  #dropThrough(index: LogIndex): void {
    if (index < this.#from) return;
    this.runs.dropThrough(index);
    this.#sizes.dropBefore(index + 1);
    this.#from = index + 1;
    this.#configurations = this.#configurations.filter((frame) => frame.index > index);
  }

  #restart(from: number): void {
    this.runs.clear();
    this.#sizes = new EntrySizes(from);
    this.#from = from;
    this.#to = from;
    this.#configurations = [];
  }
}

/** Copies a frame out of the read buffer, which is large and will be reused. */
function copyOf(frame: Frame): Frame {
  return new Frame(frame, Buffer.from(frame.bytes), 0, frame.size);
}

import { writeCheckpoint } from "./checkpoint-file.js";
import type { Checkpoint } from "./checkpoint-file.js";
import { asError, invariant } from "../bytes/errors.js";
import type { FileSystem } from "../disk/file-system.js";
import type { Position } from "../record/position.js";
import type { Flusher } from "./flusher.js";
import { collectState } from "./small-state.js";
import type { SmallStateSlices } from "./small-state.js";

/** Resolves when this node's own log is durable up to `index`; rejects when it never will be. */
export type WhenDurable = (index: number) => Promise<void>;

export interface CheckpointSource {
  readonly fileSystem: FileSystem;
  readonly flusher: Flusher;
  readonly directory: string;
  readonly generation: number;
  /** Returns the store's position. It is called between two batches. */
  readonly sample: () => Omit<Checkpoint, "generation" | "state">;
  /** Returns the small state. Called in the same turn as `sample`, it belongs to the same moment. */
  readonly state: () => SmallStateSlices;
  /** The revisions that a return can lead to. Every write stores its key's base for them. */
  readonly marks: { recorded: number; pending: number | null };
  readonly onFailure: (error: Error) => void;
}

/** Makes checkpoints, one at a time, while writes go on (S2). */
export class Checkpointer {
  readonly #source: CheckpointSource;
  #recorded: Checkpoint | null;
  #last: Promise<unknown> = Promise.resolve();

  constructor(source: CheckpointSource, recorded: Checkpoint | null) {
    this.#source = source;
    this.#recorded = recorded;
  }

  /** The checkpoint that the next opening returns to; null before the first. */
  get recorded(): Checkpoint | null {
    return this.#recorded;
  }

  /** Takes the position and the small state as of the call, for a checkpoint or a snapshot. */
  async sample(): Promise<Checkpoint> {
    const { generation, sample, state } = this.#source;
    const position = sample();
    return { ...position, generation, state: await collectState(state()) };
  }

  /** Makes a checkpoint after any earlier one. It covers at least everything applied before the call. */
  make(whenDurable: WhenDurable): Promise<Checkpoint> {
    const made = this.#last.then(() => this.#make(whenDurable));
    this.#last = made.catch(() => undefined);
    return made;
  }

  /** Resolves when no checkpoint is being made. */
  async idle(): Promise<void> {
    await this.#last;
  }

  async #make(whenDurable: WhenDurable): Promise<Checkpoint> {
    const { fileSystem, directory, marks, flusher } = this.#source;
    let sample: Checkpoint;
    try {
      const sampled = await flusher.flush(() => {
        const position = this.#source.sample();
        if (this.#recorded !== null && isSame(this.#recorded, position)) return null;
        // From here on every write names its base at the sample too: a crash leads to one or the other (S3).
        marks.pending = position.revision;
        return this.#orFail(() => this.sample());
      });
      if (sampled === null) {
        invariant(this.#recorded !== null, "a checkpoint that was made before is recorded");
        return this.#recorded;
      }
      sample = sampled;
      // A checkpoint ahead of the node's own log would stand for entries that a power loss takes away (S2).
      await whenDurable(sample.index);
      await this.#orFail(() => writeCheckpoint(fileSystem, directory, sample));
    } finally {
      marks.pending = null;
    }
    marks.recorded = sample.revision;
    this.#recorded = sample;
    return sample;
  }

  /** A failed step leaves it unknown which checkpoint counts, so it fails the store (S9). */
  async #orFail<Result>(step: () => Promise<Result>): Promise<Result> {
    try {
      return await step();
    } catch (error) {
      const failure = asError(error);
      this.#source.onFailure(failure);
      throw failure;
    }
  }
}

/**
 * Whether nothing was applied or collected in between. An entry without a change moves only the index, and a
 * direct write only the revision.
 */
function isSame(recorded: Checkpoint, sample: Position & { readonly collected: number }): boolean {
  return (
    recorded.index === sample.index &&
    recorded.revision === sample.revision &&
    recorded.collected === sample.collected
  );
}

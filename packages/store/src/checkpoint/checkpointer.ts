import { simulator } from "@raftkv/base";
import { writeCheckpoint } from "./checkpoint-file.js";
import type { Checkpoint } from "./checkpoint-file.js";
import { asError, invariant } from "../bytes/errors.js";
import type { FileSystem } from "../disk/file-system.js";
import type { Position } from "../record/position.js";
import type { Flusher } from "./flusher.js";
import { collectState } from "./metadata.js";
import type { MetadataSlices } from "./metadata.js";

/** Resolves when this node's log is durable up to `index`. Rejects if that can no longer happen. */
export type WhenDurable = (index: number) => Promise<void>;

export interface CheckpointSource {
  readonly fileSystem: FileSystem;
  readonly flusher: Flusher;
  readonly directory: string;
  readonly generation: number;
  /** Returns the store's position. It is called between batches. */
  readonly sample: () => Omit<Checkpoint, "generation" | "state">;
  /** Returns the state other than keys. It is called in the same event-loop turn as `sample`, so the two agree. */
  readonly state: () => MetadataSlices;
  /** The revisions of the durable checkpoint and of the one being written. A crash may roll back to either. */
  readonly marks: { recorded: number; pending: number | null };
  readonly onFailure: (error: Error) => void;
}

/**
 * Writes checkpoints, one at a time, without blocking writes (S2). A checkpoint takes four steps: sample the store's
 * position and metadata, flush the data up to that position, wait until the log is durable up to it, and replace the
 * file.
 */
export class Checkpointer {
  readonly #source: CheckpointSource;
  #recorded: Checkpoint | null;
  /** True once the checkpoint on disk, if there is one, has the format that allows stamps (times and authors). */
  isStamped: boolean;
  #lastTask: Promise<unknown> = Promise.resolve();

  constructor(source: CheckpointSource, recorded: Checkpoint | null) {
    this.#source = source;
    this.#recorded = recorded;
    this.isStamped = recorded?.isStamped === true;
  }

  /** The checkpoint that the next open would roll back to, or null if there is none yet. */
  get recorded(): Checkpoint | null {
    return this.#recorded;
  }

  /** Captures the current position and metadata, for a checkpoint or a snapshot. */
  async sample(): Promise<Checkpoint> {
    const { generation, sample, state } = this.#source;
    const position = sample();
    const checkpoint = { ...position, generation, state: await collectState(state()) };
    return this.isStamped ? { ...checkpoint, isStamped: true } : checkpoint;
  }

  /** Queues a checkpoint that covers at least all entries applied before the call. */
  make(whenDurable: WhenDurable): Promise<Checkpoint> {
    return this.queue(() => this.#make(whenDurable));
  }

  /** Rewrites the checkpoint in the format that allows stamps, so that older versions refuse the store (S16). */
  allowStamps(): Promise<void> {
    return this.queue(() => this.#allowStamps());
  }

  /** Runs `work` after the queued checkpoints. Only `work` can change `recorded` until it has ended. */
  queue<Result>(work: () => Promise<Result>): Promise<Result> {
    const task = this.#lastTask.then(work);
    this.#lastTask = task.catch(() => undefined);
    return task;
  }

  async idle(): Promise<void> {
    await this.#lastTask;
  }

  async #allowStamps(): Promise<void> {
    const { directory, fileSystem } = this.#source;
    const stamped = this.#recorded === null ? null : ({ ...this.#recorded, isStamped: true } as const);
    if (stamped !== null) await this.#orFail(() => writeCheckpoint(fileSystem, directory, stamped));
    this.#recorded = stamped;
    this.isStamped = true;
  }

  async #make(whenDurable: WhenDurable): Promise<Checkpoint> {
    const { fileSystem, directory, marks, flusher } = this.#source;
    let checkpoint: Checkpoint;
    try {
      const flushResult = await flusher.flush(() => {
        const position = this.#source.sample();
        if (this.#recorded !== null && isSame(this.#recorded, position)) return null;
        // A crash may now roll back to the old or the new checkpoint, so writes must store undo data for both (S3).
        marks.pending = position.revision;
        return this.#orFail(() => this.sample());
      });
      if (flushResult === null) {
        invariant(this.#recorded !== null, "a checkpoint is skipped only if an earlier one exists");
        return this.#recorded;
      }
      checkpoint = flushResult;
      simulator?.mark("a checkpoint waits for the log");
      // A power loss can drop unsynced log entries, and the checkpoint must never be ahead of the log (S2).
      await whenDurable(checkpoint.index);
      await this.#orFail(() => writeCheckpoint(fileSystem, directory, checkpoint));
    } finally {
      marks.pending = null;
    }
    marks.recorded = checkpoint.revision;
    this.#recorded = checkpoint;
    return checkpoint;
  }

  /** Fails the store if `step` fails. It is then unknown whether the old or the new checkpoint is on disk (S9). */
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
 * Returns true if nothing was applied or garbage-collected since `recorded`. Both index and revision are compared,
 * because an entry without changes advances only the index, and a direct write advances only the revision.
 */
function isSame(recorded: Checkpoint, sample: Position & { readonly collected: number }): boolean {
  return (
    recorded.index === sample.index &&
    recorded.revision === sample.revision &&
    recorded.collected === sample.collected
  );
}

import {
  FRAME_HEADER_BYTES,
  InvariantViolation,
  decodeConfiguration,
  encodeConfiguration,
  encodeFrame,
  frameSize,
  logIndex,
  readFrames,
  sealFrame,
} from "raft-ts";
import type {
  AppendedProposals,
  Configuration,
  ConfigurationAt,
  EntryShapes,
  Frame,
  GroupId,
  LogIndex,
  TermRun,
} from "raft-ts";
import { encodeInto } from "@raftkv/fsm";
import type { LogProposal } from "./log-proposal.js";

/** A peer sent entries that do not form a valid sequence. The connection is closed (C6). */
export class BadEntriesError extends Error {
  override readonly name = "BadEntriesError";
  readonly code = "BAD_ENTRIES";
}

/** Holds the bodies of new entries until the log takes them. The Raft core sees only their metadata. */
export class EntryBodies {
  readonly #group: GroupId;
  /** Batches in order of arrival. Within a batch, the indexes are consecutive. */
  #stagedBatches: Frame[][] = [];

  constructor(group: GroupId) {
    this.#group = group;
  }

  /**
   * Encodes the appended entries into one buffer, which serves both the log and the peers without being encoded again
   * (W2). Commands are stamped with `stampMs`, the leader's log time (F5).
   */
  encode(appended: AppendedProposals<LogProposal>, stampMs: number): void {
    const { firstIndex, term, proposals, kind, configuration } = appended;
    if (kind !== "command") {
      const body = Buffer.from(configuration === null ? "" : encodeConfiguration(configuration));
      this.#stagedBatches.push([encodeFrame({ group: this.#group, term, index: firstIndex, kind }, body)]);
      return;
    }
    let bytes = 0;
    for (const proposal of proposals) bytes += proposal.bytes;
    const slab = Buffer.allocUnsafeSlow(bytes);
    const frames: Frame[] = [];
    let offset = 0;
    let index = firstIndex;
    for (const proposal of proposals) {
      encodeInto(proposal.command, proposal.envelope, stampMs, slab, offset + FRAME_HEADER_BYTES);
      const header = { group: this.#group, term, index, kind };
      frames.push(sealFrame(slab, offset, proposal.bytes - FRAME_HEADER_BYTES, header));
      offset += proposal.bytes;
      index = logIndex(index + 1);
    }
    this.#stagedBatches.push(frames);
  }

  /**
   * Stages the frames of an append from a peer, after verifying every checksum (W2).
   * @throws {FrameError | BadEntriesError} if the frames are corrupt or out of sequence.
   */
  receive(from: LogIndex, bytes: Buffer): EntryShapes {
    if (bytes.length === 0) return { from, to: from, runs: [], sizes: [], configurations: [] };
    const frames = readFrames(bytes);
    const shapes = shapesOf(frames, from, this.#group);
    this.#stagedBatches.push(frames);
    return shapes;
  }

  /** Returns the frames for `runs`. If an entry was staged twice, the later copy is the one that the core accepted. */
  collect(runs: readonly TermRun[]): Frame[] {
    // In the usual case, a single staged batch is exactly the requested run.
    const onlyBatch = this.#stagedBatches.length === 1 ? this.#stagedBatches[0] : undefined;
    const firstRun = runs[0];
    if (
      onlyBatch !== undefined &&
      runs.length === 1 &&
      onlyBatch[0]?.index === firstRun?.from &&
      onlyBatch.at(-1)?.index === (firstRun?.to ?? 0) - 1
    ) {
      return onlyBatch;
    }
    const frames: Frame[] = [];
    for (const run of runs) this.#addRun(frames, run);
    return frames;
  }

  /** Drops all staged frames. The log has taken those it needs, and the core rejected the rest. */
  clear(): void {
    this.#stagedBatches = [];
  }

  /** Adds the run's frames range by range. A lookup per entry would be slow, as a turn can stage thousands. */
  #addRun(frames: Frame[], { term, from, to }: TermRun): void {
    for (let index = from; index < to;) {
      const at = this.#lastBatchWith(index, term);
      const batch = this.#stagedBatches[at] ?? [];
      const batchStart = firstIndexOf(batch);
      // A later batch overrides this one, so copy only up to the index at which the next such batch begins.
      let until = to;
      for (let later = at + 1; later < this.#stagedBatches.length; later += 1) {
        const laterStart = firstIndexOf(this.#stagedBatches[later] ?? []);
        if (laterStart > index && laterStart < until) until = laterStart;
      }
      for (; index < until; index = logIndex(index + 1)) {
        const frame = batch[index - batchStart];
        if (frame?.term !== term) break;
        frames.push(frame);
      }
    }
  }

  /** Returns the position in `#stagedBatches` of the last batch that contains this index and term. */
  #lastBatchWith(index: LogIndex, term: number): number {
    for (let at = this.#stagedBatches.length - 1; at >= 0; at -= 1) {
      const batch = this.#stagedBatches[at] ?? [];
      if (batch[index - firstIndexOf(batch)]?.term === term) return at;
    }
    throw new InvariantViolation(`the body of entry ${index} of term ${term} is staged before it is written`);
  }
}

function firstIndexOf(frames: readonly Frame[]): LogIndex {
  return frames[0]?.index ?? logIndex(0);
}

export function entryBytes(commandBytes: number): number {
  return frameSize(commandBytes);
}

/**
 * Returns the metadata that the Raft core needs about consecutive frames.
 * @throws {BadEntriesError} if a frame belongs to another group, a term decreases, or the indexes are not consecutive
 * from `from`.
 */
export function shapesOf(frames: readonly Frame[], from: LogIndex, group: GroupId): EntryShapes {
  const runs: { term: Frame["term"]; from: LogIndex; to: LogIndex }[] = [];
  const sizes: number[] = [];
  const configurations: ConfigurationAt[] = [];
  let index = from;
  for (const frame of frames) {
    if (frame.index !== index)
      throw new BadEntriesError(`expected entry ${index}, but got entry ${frame.index}`);
    if (frame.group !== group)
      throw new BadEntriesError(`an entry of group ${frame.group} was sent to group ${group}`);
    const run = runs.at(-1);
    index = logIndex(index + 1);
    if (run?.term === frame.term) run.to = index;
    else {
      if (run !== undefined && run.term > frame.term) {
        throw new BadEntriesError(
          `entry ${frame.index} has term ${frame.term}, but the previous entry has term ${run.term}`,
        );
      }
      runs.push({ term: frame.term, from: frame.index, to: index });
    }
    sizes.push(frame.size);
    if (frame.kind === "configuration") {
      configurations.push({ index: frame.index, configuration: configurationOf(frame) });
    }
  }
  return { from, to: index, runs, sizes, configurations };
}

/** @throws {TypeError} if the body cannot be decoded, which suggests that a newer version wrote it. */
export function configurationOf(frame: Frame): Configuration {
  return decodeConfiguration(frame.body.toString("utf8"));
}

import { createHash } from "node:crypto";
import { SNAPSHOT_HEAD_FORMAT, decodeCheckpoint } from "../checkpoint/checkpoint-file.js";
import type { Checkpoint } from "../checkpoint/checkpoint-file.js";
import { StoreCorruptError } from "../bytes/errors.js";
import { compareKeys } from "../tables/key-order.js";
import {
  SnapshotDamagedError,
  decodeChunk,
  decodeEnd,
  eachRecord,
  isSnapshotKind,
} from "./snapshot-chunk.js";
import type { ChunkKind } from "./snapshot-chunk.js";

type TakeRecord = (key: Buffer, value: Buffer) => void;

/** Verifies that the chunks of a snapshot are intact, in order and complete (S10). */
export class SnapshotCheck {
  readonly #hash = createHash("sha256");
  #nextChunk = 0;
  #records = 0;
  /** Is empty at first, which sorts before every valid key. */
  #lastKey: Buffer = Buffer.alloc(0);
  /** The parts received so far of the head, which is the checkpoint at the start of a snapshot. */
  #headPieces: Buffer[] = [];
  #head: Checkpoint | null = null;
  #digest: Buffer | null = null;

  /** The number of the next expected chunk, at which an interrupted transfer resumes. */
  get next(): number {
    return this.#nextChunk;
  }

  get records(): number {
    return this.#records;
  }

  /** The snapshot's checkpoint, or null until the head is complete. Its `generation` is meaningless. */
  get head(): Checkpoint | null {
    return this.#head;
  }

  get complete(): boolean {
    return this.#digest !== null;
  }

  /** The SHA-256 of all chunks before the end chunk, or null until the snapshot is complete. */
  get digest(): Buffer | null {
    return this.#digest;
  }

  /**
   * Verifies the next chunk and calls `take` with views of each of its records.
   * @throws {SnapshotDamagedError} the chunk is corrupt or out of order. No more chunks may be added.
   */
  add(bytes: Buffer, take: TakeRecord | null): ChunkKind {
    const { kind, number, isStamped, body } = decodeChunk(bytes);
    if (number !== this.#nextChunk)
      throw new SnapshotDamagedError(`chunk ${this.#nextChunk}`, `chunk ${number}`);
    const isMisplaced = kind === "head" ? this.#head !== null : number === 0;
    if (isMisplaced)
      throw new SnapshotDamagedError("the head first, and nowhere else", `${kind} as chunk ${number}`);
    if (kind === "head") {
      this.#headPieces.push(Buffer.from(body));
    } else {
      // The first chunk of another kind shows that the head is complete.
      this.#head ??= decodeHead(Buffer.concat(this.#headPieces), isStamped);
      this.#headPieces = [];
      if (kind === "records") this.#eachRecord(body, take);
      else this.#end(body);
    }
    this.#hash.update(bytes);
    this.#nextChunk += 1;
    return kind;
  }

  #eachRecord(body: Buffer, take: TakeRecord | null): void {
    // The keys are compared in place, because a view of each would cost more than the rest of the check.
    let last = this.#lastKey;
    let lastFrom = 0;
    let lastTo = last.length;
    eachRecord(body, (keyFrom, keyTo, to) => {
      if (keyFrom === keyTo || !isSnapshotKind(body[keyFrom]))
        throw new SnapshotDamagedError("a record's key", `0x${shown(body.subarray(keyFrom, keyTo))}`);
      if (compareKeys(last, lastFrom, lastTo, body, keyFrom, keyTo) >= 0) {
        throw new SnapshotDamagedError(
          `a key after 0x${shown(last.subarray(lastFrom, lastTo))}`,
          `0x${shown(body.subarray(keyFrom, keyTo))}: records must be in key order`,
        );
      }
      last = body;
      lastFrom = keyFrom;
      lastTo = keyTo;
      this.#records += 1;
      take?.(body.subarray(keyFrom, keyTo), body.subarray(keyTo, to));
    });
    this.#lastKey = Buffer.from(last.subarray(lastFrom, lastTo));
  }

  #end(body: Buffer): void {
    const end = decodeEnd(body);
    const digest = this.#hash.copy().digest();
    const found = shownTotals(this.#records, digest);
    if (end === null) throw new SnapshotDamagedError("the end of a snapshot", found);
    if (!end.digest.equals(digest) || end.records !== this.#records)
      throw new SnapshotDamagedError(shownTotals(end.records, end.digest), found);
    this.#digest = digest;
  }
}

function decodeHead(body: Buffer, isStamped: boolean): Checkpoint {
  try {
    const head = decodeCheckpoint(body, "the snapshot's head", SNAPSHOT_HEAD_FORMAT);
    return isStamped ? { ...head, isStamped } : head;
  } catch (error) {
    if (!(error instanceof StoreCorruptError)) throw error;
    throw new SnapshotDamagedError(error.expected, error.found, { cause: error });
  }
}

function shownTotals(records: number, digest: Buffer): string {
  return `${records} records, SHA-256 ${digest.toString("hex")}`;
}

function shown(key: Buffer): string {
  return key.subarray(0, 64).toString("hex");
}

import { createHash } from "node:crypto";
import { SNAPSHOT_HEAD_FORMAT, encodeCheckpoint } from "../checkpoint/checkpoint-file.js";
import { asError, invariant } from "../bytes/errors.js";
import type { Metadata } from "../checkpoint/metadata.js";
import type { Position } from "../record/position.js";
import { CHUNK_BYTES_TARGET, encodeChunk, encodeEnd } from "./snapshot-chunk.js";
import { SnapshotRecords } from "./snapshot-records.js";
import type { SnapshotSource } from "./snapshot-records.js";

export interface SnapshotReaderOptions {
  readonly source: SnapshotSource;
  /**
   * `collected` is the revision up to which the history is garbage-collected. The receiver needs it to continue from
   * there. Otherwise its collector would try to remove old changes that the snapshot does not contain.
   */
  readonly position: Position & { readonly collected: number };
  /** The state other than keys, such as leases and sessions, at `position`. */
  readonly state: Promise<Metadata>;
  readonly onClosed: () => void;
  /** Called when a chunk cannot be produced. Returns the error to throw. */
  readonly onError: (error: unknown) => unknown;
}

/**
 * Streams a snapshot of the store at one applied index, without blocking writes (S10). The reader must be closed,
 * because it keeps LevelDB's files and the memtables alive.
 *
 * Each chunk is produced once, in order, and kept until `release`, so that an interrupted transfer can resume.
 */
export class SnapshotReader {
  readonly position: Position;
  readonly #source: SnapshotRecords;
  readonly #isStamped: boolean;
  readonly #onClosed: () => void;
  readonly #onError: (error: unknown) => unknown;
  readonly #hash = createHash("sha256");
  readonly #unreleasedChunks = new Map<number, Buffer>();
  readonly #headMade: Promise<void>;
  /** The unsent part of the head, which is the encoded checkpoint at the start of the snapshot. */
  #head: Buffer = Buffer.alloc(0);
  #chunksMade = 0;
  #chunksReleased = 0;
  #records = 0;
  #ended = false;
  /** Resolves when the latest read has ended. The reads run one at a time. */
  #lastRequest: Promise<unknown> = Promise.resolve();
  #closed = false;
  #failure: Error | null = null;

  /** At the time of the call, LevelDB must hold exactly the changes up to `position`. */
  constructor({ onClosed, onError, position, source, state }: SnapshotReaderOptions) {
    this.position = position;
    this.#isStamped = source.isStamped;
    this.#onClosed = onClosed;
    this.#onError = onError;
    this.#source = new SnapshotRecords(source);
    this.#headMade = state
      // The generation is local to this replica, so it is not sent.
      .then((pieces) => encodeCheckpoint({ ...position, state: pieces, generation: 0 }, SNAPSHOT_HEAD_FORMAT))
      .then((head) => void (this.#head = head));
    // Prevent an unhandled rejection. `chunk` reports the error.
    this.#headMade.catch(() => undefined);
  }

  /**
   * Returns the chunk with this number, or null after the last chunk.
   * @throws {StoreCorruptError} a record is corrupt or missing (S14).
   * @throws LevelDB's errors, including when the store has been closed.
   */
  chunk(number: number): Promise<Buffer | null> {
    return this.#inTurn(() => this.#chunk(number));
  }

  #inTurn<Result>(read: () => Promise<Result>): Promise<Result> {
    const request = this.#lastRequest.then(read).catch((error: unknown) => {
      throw this.#onError(error);
    });
    this.#lastRequest = request.catch((error: unknown) => {
      this.#failure ??= asError(error);
    });
    return request;
  }

  /** Frees the chunks below `number`, which must not be requested again. */
  release(number: number): void {
    for (; this.#chunksReleased < Math.min(number, this.#chunksMade); this.#chunksReleased += 1) {
      this.#unreleasedChunks.delete(this.#chunksReleased);
    }
  }

  /** Reads all records, which verifies them, in place of making chunks. It then closes the reader. */
  async verify(): Promise<void> {
    try {
      if (this.#failure) throw this.#failure;
      while (!this.#closed && (await this.#inTurn(() => this.#source.skip())) !== null);
    } finally {
      await this.close();
    }
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#lastRequest;
    this.#unreleasedChunks.clear();
    try {
      await this.#source.close();
    } finally {
      this.#onClosed();
    }
  }

  async #chunk(number: number): Promise<Buffer | null> {
    invariant(number >= this.#chunksReleased, "a released chunk is not requested again");
    // After a failure, the records of the failed chunk cannot be read again. Continuing would produce a snapshot that
    // looks valid but lacks them.
    if (this.#failure !== null) throw this.#failure;
    while (number >= this.#chunksMade && !this.#ended && !this.#closed) {
      const chunk = await this.#makeNextChunk();
      this.#unreleasedChunks.set(this.#chunksMade, chunk);
      this.#chunksMade += 1;
    }
    return this.#unreleasedChunks.get(number) ?? null;
  }

  async #makeNextChunk(): Promise<Buffer> {
    await this.#headMade;
    if (this.#head.length > 0) {
      const piece = this.#head.subarray(0, CHUNK_BYTES_TARGET);
      this.#head = this.#head.subarray(CHUNK_BYTES_TARGET);
      return this.#hashed(encodeChunk("head", this.#chunksMade, piece, this.#isStamped));
    }
    const body = await this.#source.next();
    if (body === null) return this.#end();
    const { bytes, records } = body;
    this.#records += records;
    return this.#hashed(encodeChunk("records", this.#chunksMade, bytes, this.#isStamped));
  }

  #hashed(chunk: Buffer): Buffer {
    this.#hash.update(chunk);
    return chunk;
  }

  #end(): Buffer {
    this.#ended = true;
    return encodeChunk(
      "end",
      this.#chunksMade,
      encodeEnd(this.#records, this.#hash.digest()),
      this.#isStamped,
    );
  }
}

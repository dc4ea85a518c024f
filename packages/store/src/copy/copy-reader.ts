import { tunable } from "@raftkv/base";
import { invariant } from "../bytes/errors.js";
import type { PinnedFiles } from "../disk/pinned-files.js";
import type { Position } from "../record/position.js";
import { encodeCopyChunk } from "./copy-chunk.js";

/** Larger pieces are hardly faster, and would hold up the other messages of their connection on a thin link. */
const PIECE_BYTES = tunable(256 * 1024, [512, 4_096]);
/** A read lasts several turns of a busy event loop, so this many run at once. */
const READS_AHEAD = 8;

export interface CopyReaderOptions extends PinnedFiles {
  readonly position: Position;
  /** Called when a file has opened, but a piece of it cannot be read. */
  readonly onUnreadable: (error: unknown) => void;
}

/**
 * Cuts pinned files into chunks (S22). Like a `SnapshotReader`, it keeps each chunk until `release`, so that an
 * interrupted transfer can resume, and it must be closed.
 */
export class CopyReader {
  readonly position: Position;
  /** The total size of the files. */
  readonly fileBytes: number;
  readonly #options: CopyReaderOptions;
  readonly #unmade: Generator<Promise<Buffer>, void, void>;
  readonly #unreleased = new Map<number, Promise<Buffer>>();
  #chunksMade = 0;
  #closing: Promise<void> | null = null;

  constructor(options: CopyReaderOptions) {
    this.#options = options;
    this.position = options.position;
    this.fileBytes = options.files.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#unmade = chunksOf(options);
  }

  /** Returns the chunk with this number, or null after the last chunk. */
  async chunk(number: number): Promise<Buffer | null> {
    invariant(number >= this.#chunksMade || this.#unreleased.has(number), "a released chunk is not needed");
    while (this.#chunksMade < number + READS_AHEAD) {
      const { value: chunk } = this.#unmade.next();
      if (chunk === undefined) break;
      this.#unreleased.set(this.#chunksMade++, chunk);
    }
    return this.#unreleased.get(number) ?? null;
  }

  /** Frees the chunks below `number`, which must not be requested again. */
  release(number: number): void {
    for (const held of this.#unreleased.keys()) if (held < number) this.#unreleased.delete(held);
  }

  close(): Promise<void> {
    this.#unmade.return();
    return (this.#closing ??= Promise.allSettled(this.#unreleased.values()).then(() =>
      this.#options.release(),
    ));
  }
}

/** Yields the chunks of all files. Each step starts the read of one chunk. */
function* chunksOf({ files, onUnreadable }: CopyReaderOptions): Generator<Promise<Buffer>, void, void> {
  let number = 0;
  for (const file of files) {
    const opened = file.open();
    let reads: Promise<unknown> = opened.catch(() => undefined);
    try {
      for (let from = 0; from < file.bytes; from += PIECE_BYTES) {
        const to = Math.min(file.bytes, from + PIECE_BYTES);
        const place = { number: number++, name: file.name, endsFile: to === file.bytes };
        const chunk = encodeCopyChunk(place, to - from, (piece) =>
          opened
            .then((readable) => readable.read(piece, from))
            .catch((error: unknown) => {
              onUnreadable(error);
              throw error;
            }),
        );
        // The result is dropped, so that a released chunk is freed before its file has ended.
        reads = Promise.allSettled([reads, chunk]).then(() => undefined);
        yield chunk;
      }
    } finally {
      // The chunks report a failure to open or to read.
      reads.then(async () => (await opened).close()).catch(() => undefined);
    }
  }
}

import { setTimeout } from "@raftkv/base/timers";
import type { FileSystem, LogFile } from "./file-system.js";
import { FileWindow, SegmentCursor } from "./segment-cursor.js";
import { readSegmentHeader, SEGMENT_HEADER_BYTES, segmentName, segmentNumber } from "./segment.js";

/** An incomplete tail is reread at most this many times, at the interval below, before it is accepted as final. */
const TAIL_READS_MAX = 20;
const TAIL_REREAD_MS = 25;
/** The log ends in the last segment, or in the one before it if the last has no batches yet. */
const TAIL_SEGMENTS = 2;

/**
 * A read-only, point-in-time view of a log that a writer may still be using. Segments that compaction deletes stay
 * readable, and later writes are not visible. The view never blocks the writer.
 */
export class StableView {
  readonly #fileSystem: FileSystem;
  readonly #files = new Map<string, { readonly file: LogFile; bytes: number }>();
  readonly #dir: string;

  private constructor(fileSystem: FileSystem, dir: string) {
    this.#fileSystem = fileSystem;
    this.#dir = dir;
  }

  static async open(fileSystem: FileSystem, dir: string): Promise<StableView> {
    const view = new StableView(fileSystem, dir);
    try {
      while (!(await view.#openAll())) await view.close();
      // The newer segment's end is fixed first. In the opposite order, the writer could add a batch to each segment
      // between the two steps, and the view would include the second batch but miss the first.
      const tail = [...view.#files.keys()].toReversed().slice(0, TAIL_SEGMENTS);
      for (const path of tail) await view.#fixEnd(path);
      return view;
    } catch (error) {
      await view.close();
      throw error;
    }
  }

  get bytes(): number {
    let bytes = 0;
    for (const file of this.#files.values()) bytes += file.bytes;
    return bytes;
  }

  names(): string[] {
    return [...this.#files.keys()].map((path) => path.slice(this.#dir.length + 1));
  }

  /** Returns a segment's file, which stays open until the view is closed. */
  file(path: string): { readonly file: LogFile; readonly bytes: number } {
    const file = this.#files.get(path);
    if (file === undefined) throw new Error(`${path} is not in the view`);
    return file;
  }

  async close(): Promise<void> {
    const files = [...this.#files.values()];
    this.#files.clear();
    for (const { file } of files) await file.close();
  }

  /**
   * Opens every segment, and locks it against recycling (`hold`). Returns false if compaction removed a listed segment
   * before that was done.
   */
  async #openAll(): Promise<boolean> {
    const numbers = (await this.#fileSystem.list(this.#dir))
      .map(segmentNumber)
      .filter((number) => number !== null);
    for (const number of numbers.toSorted((left, right) => left - right)) {
      const path = `${this.#dir}/${segmentName(number)}`;
      try {
        const file = await this.#fileSystem.open(path, "read");
        this.#files.set(path, { file, bytes: 0 });
        file.hold?.();
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
        throw error;
      }
    }
    // A segment may have been recycled between its opening and its lock. Its name is then gone from the directory.
    const names = new Set(await this.#fileSystem.list(this.#dir));
    if (!numbers.every((number) => names.has(segmentName(number)))) return false;
    for (const segment of this.#files.values()) segment.bytes = await segment.file.size();
    return true;
  }

  /**
   * Decides where the view of a segment ends, which is normally after the last complete batch. Invalid bytes after that
   * batch may be a write in progress, so the segment is reread for a while. If the bytes never become a batch, they are
   * a torn tail or corruption. They then stay in the view so that the caller can report them.
   */
  async #fixEnd(path: string): Promise<void> {
    const segment = this.#files.get(path);
    if (segment === undefined) return;
    let end = SEGMENT_HEADER_BYTES;
    for (let attempt = 0; attempt < TAIL_READS_MAX; attempt += 1) {
      const scan = await endOfValidBatches(segment.file, path, end);
      if (scan === null) return;
      const hasNewBatch = attempt > 0 && scan.end > end;
      end = scan.end;
      // The end is final if the invalid bytes have become a batch, or if nothing follows the last batch.
      if (hasNewBatch || !scan.written) {
        segment.bytes = end;
        return;
      }
      await new Promise<void>((resolve) => setTimeout(resolve, TAIL_REREAD_MS));
    }
  }
}

/** Returns where the valid batches end and whether other bytes follow, or null if the header is corrupt. */
async function endOfValidBatches(
  file: LogFile,
  path: string,
  from: number,
): Promise<{ readonly end: number; readonly written: boolean } | null> {
  const window = new FileWindow(file, await file.size());
  const number = segmentNumber(path.slice(path.lastIndexOf("/") + 1)) ?? 0;
  let header;
  try {
    header = readSegmentHeader(await window.read(0, SEGMENT_HEADER_BYTES), path, number);
  } catch {
    // The code that reads the view parses the header again and reports the corruption.
    return null;
  }
  const cursor = new SegmentCursor(window, header, from);
  let step = await cursor.next();
  while (step.kind === "batch") step = await cursor.next();
  const { written } = await cursor.survey(step.offset);
  return { end: step.offset, written };
}

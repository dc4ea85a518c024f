import type { FileSystem } from "./file-system.js";
import { createSegment, growSegment, isOutOfFiles, isOutOfSpace, recycleSegment } from "./segment.js";
import type { OpenSegment, SegmentPlan } from "./segment.js";

export interface PreparerOptions {
  readonly fileSystem: FileSystem;
  readonly dir: string;
  readonly epoch: number;
  readonly segmentBytes: number;
  /** The number of the first segment that is prepared. */
  readonly nextNumber: number;
}

type Prepared = { readonly segment: OpenSegment } | { readonly error: unknown };

/** Makes the next segment in the background, so that the writer finds it ready when the present one is full (W4). */
export class SegmentPreparer {
  /** The paths of compacted segments that wait to be recycled (W13). Compaction adds to it, and may take from it. */
  readonly spares: string[] = [];
  readonly #options: PreparerOptions;
  #nextNumber: number;
  /** Never rejects: a failure is told to whoever takes the segment. */
  #prepared: Promise<Prepared> | null = null;

  constructor(options: PreparerOptions) {
    this.#options = options;
    this.#nextNumber = options.nextNumber;
  }

  /** Starts to prepare a segment unless one is prepared or being prepared. */
  prepare(): Promise<Prepared> {
    this.#prepared ??= this.#make();
    return this.#prepared;
  }

  /** The next segment, at least `bytesMin` large: prepared already, or as soon as it is. */
  async take(bytesMin: number): Promise<OpenSegment> {
    let prepared = await this.prepare();
    this.#prepared = null;
    if ("error" in prepared && (isOutOfFiles(prepared.error) || isOutOfSpace(prepared.error))) {
      // That may have been hours ago. It is another file: nothing that failed is tried again (W1).
      prepared = await this.prepare();
      this.#prepared = null;
    }
    if ("error" in prepared) throw prepared.error;
    const { segment } = prepared;
    return segment.bytes < bytesMin ? growSegment(segment, bytesMin) : segment;
  }

  #make(): Promise<Prepared> {
    const { epoch, segmentBytes } = this.#options;
    const number = this.#nextNumber;
    this.#nextNumber += 1;
    return this.#recycleOrCreate({ number, epoch, bytes: segmentBytes }).then(
      (segment) => ({ segment }),
      (error: unknown) => ({ error }),
    );
  }

  async #recycleOrCreate(plan: SegmentPlan): Promise<OpenSegment> {
    const { fileSystem, dir } = this.#options;
    const spare = this.spares.pop();
    const recycled = spare === undefined ? null : await recycleSegment(fileSystem, dir, spare, plan);
    return recycled ?? createSegment(fileSystem, dir, plan);
  }

  /** Ends what is under way. Spares and a segment that nobody took are removed, or left as they are after a failure (W1). */
  async close(options: { readonly remove: boolean }): Promise<void> {
    const prepared = await this.#prepared;
    this.#prepared = null;
    if (options.remove)
      for (const spare of this.spares.splice(0)) await this.#options.fileSystem.unlink(spare);
    if (prepared === null || "error" in prepared) return;
    await prepared.segment.file.close();
    if (options.remove) await this.#options.fileSystem.unlink(prepared.segment.path);
  }
}

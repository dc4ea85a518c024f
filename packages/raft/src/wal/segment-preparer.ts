import type { FileSystem } from "./file-system.js";
import { createSegment, growSegment, isOutOfFiles, isOutOfSpace, recycleSegment } from "./segment.js";
import type { OpenSegment, SegmentPlan } from "./segment.js";

export interface PreparerOptions {
  readonly fileSystem: FileSystem;
  readonly dir: string;
  readonly epoch: number;
  readonly segmentBytes: number;
  readonly nextNumber: number;
}

type Prepared = { readonly segment: OpenSegment } | { readonly error: unknown };

/** Creates the next segment in the background, so that it is ready when the current one is full (W4). */
export class SegmentPreparer {
  /** The paths of compacted segments waiting to be recycled (W13). Shared with `Compaction`. */
  readonly spares: string[] = [];
  /** Whether the next segment has its disk space already. */
  isReady = false;
  readonly #options: PreparerOptions;
  #nextNumber: number;
  /** Never rejects. A failure is thrown later, by `take`. It is null before `prepare`, and again after `take`. */
  #preparation: Promise<Prepared> | null = null;

  constructor(options: PreparerOptions) {
    this.#options = options;
    this.#nextNumber = options.nextNumber;
  }

  prepare(): Promise<Prepared> {
    this.#preparation ??= this.#make();
    return this.#preparation;
  }

  /** Returns the next segment once it is ready, grown to at least `bytesMin`. */
  async take(bytesMin: number): Promise<OpenSegment> {
    let outcome = await this.prepare();
    this.#preparation = null;
    if ("error" in outcome && (isOutOfFiles(outcome.error) || isOutOfSpace(outcome.error))) {
      // The background attempt may have failed hours ago, so try again. This uses a new file, so it does not break the
      // rule that a failed write is never retried (W1).
      outcome = await this.prepare();
      this.#preparation = null;
    }
    this.isReady = false;
    if ("error" in outcome) throw outcome.error;
    const { segment } = outcome;
    return segment.bytes < bytesMin ? growSegment(segment, bytesMin) : segment;
  }

  #make(): Promise<Prepared> {
    const { epoch, segmentBytes } = this.#options;
    const number = this.#nextNumber;
    this.#nextNumber += 1;
    return this.#recycleOrCreate({ number, epoch, bytes: segmentBytes }).then(
      (segment) => {
        this.isReady = true;
        return { segment };
      },
      (error: unknown) => ({ error }),
    );
  }

  async #recycleOrCreate(plan: SegmentPlan): Promise<OpenSegment> {
    const { fileSystem, dir } = this.#options;
    const spare = this.spares.pop();
    const recycled = spare === undefined ? null : await recycleSegment(fileSystem, dir, spare, plan);
    return recycled ?? createSegment(fileSystem, dir, plan);
  }

  /** Waits for any preparation in progress. With `remove`, deletes the spares and the unused segment. */
  async close(options: { readonly remove: boolean }): Promise<void> {
    const outcome = await this.#preparation;
    this.#preparation = null;
    if (options.remove)
      for (const spare of this.spares.splice(0)) await this.#options.fileSystem.unlink(spare);
    if (outcome === null || "error" in outcome) return;
    await outcome.segment.file.close();
    if (options.remove) await this.#options.fileSystem.unlink(outcome.segment.path);
  }
}

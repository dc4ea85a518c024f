import { partitionPoint } from "./search.js";
import { EntrySizes } from "./entry-sizes.js";
import { invariant } from "./invariant.js";
import type { RestartEntries } from "./options.js";
import { logIndex } from "./types.js";
import type {
  Configuration,
  ConfigurationAt,
  EntryShapes,
  LogBase,
  LogIndex,
  Term,
  TermRun,
} from "./types.js";

/** The first index of a run of entries with the same term. */
export interface RunStart {
  readonly term: Term;
  readonly from: LogIndex;
}

/**
 * The log's metadata: terms, entry sizes and configurations. It stays small however long the log is, because the entry
 * bodies are stored outside the Raft core. All entries up to `base.index` are compacted.
 */
export class LogShape {
  #base: LogBase;
  #lastIndex: LogIndex;
  readonly #runs: RunStart[] = [];
  #sizes: EntrySizes;
  readonly #configurations: ConfigurationAt[] = [];

  constructor(base: LogBase) {
    this.#base = base;
    this.#lastIndex = base.index;
    this.#sizes = new EntrySizes(base.index + 1);
  }

  get base(): LogBase {
    return this.#base;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get lastTerm(): Term {
    return this.#runs.at(-1)?.term ?? this.#base.term;
  }

  /** The latest configuration in the log, which applies whether or not it is committed (§4.1, R21). */
  get configuration(): Configuration {
    return this.#configurations.at(-1)?.configuration ?? this.#base.configuration;
  }

  /** The index of the latest configuration, or `base.index` if the log has no configuration entry. */
  get configurationIndex(): LogIndex {
    return this.#configurations.at(-1)?.index ?? this.#base.index;
  }

  /** The first index of the last term, or `base.index` if the log is empty. */
  get lastTermFrom(): LogIndex {
    return this.#runs.at(-1)?.from ?? this.#base.index;
  }

  /** Returns the base for a snapshot or compaction at `index`, or null if `index` is outside the log. */
  baseAt(index: LogIndex): LogBase | null {
    const entryTerm = this.termAt(index);
    if (entryTerm === null) return null;
    let { configuration } = this.#base;
    for (const entry of this.#configurations) {
      if (entry.index > index) break;
      ({ configuration } = entry);
    }
    return { index, term: entryTerm, configuration };
  }

  /** Returns the configuration that applies at `index`, followed by all later ones. */
  configurationsFrom(index: LogIndex): Configuration[] {
    const configurations = [this.#base.configuration];
    for (const entry of this.#configurations) {
      if (entry.index <= index) configurations.length = 0;
      configurations.push(entry.configuration);
    }
    return configurations;
  }

  /** Discards the entries up to `index`, which becomes the base (§5.1). */
  compact(index: LogIndex): void {
    const base = this.baseAt(index);
    invariant(base !== null && index >= this.#base.index, "the compaction index is in the log");
    this.#base = base;
    // A run is dropped if the next run starts at or before the first remaining entry.
    while ((this.#runs[1]?.from ?? Infinity) <= index + 1) this.#runs.shift();
    if (index >= this.#lastIndex) this.#runs.length = 0;
    while ((this.#configurations[0]?.index ?? Infinity) <= index) this.#configurations.shift();
    this.#sizes.dropBefore(index + 1);
  }

  /** Discards the whole log and starts again at `base` (R23). */
  reset(base: LogBase): void {
    this.#base = base;
    this.#lastIndex = base.index;
    this.#runs.length = 0;
    this.#sizes = new EntrySizes(base.index + 1);
    this.#configurations.length = 0;
  }

  /** Returns the term at `index`, or null if `index` is outside [base.index, lastIndex]. */
  termAt(index: LogIndex): Term | null {
    if (index > this.#lastIndex || index < this.#base.index) return null;
    if (index === this.#base.index) return this.#base.term;
    return this.#runs[this.#runAt(index)]?.term ?? null;
  }

  /** Returns an entry's size. Here and in the other methods, the sizes of old committed entries are approximate. */
  sizeAt(index: LogIndex): number {
    invariant(index > this.#base.index && index <= this.#lastIndex, "the index is in the log");
    return this.#sizes.at(index);
  }

  /** Lets the sizes up to the committed `index` become approximate. Only uncommitted entries need exact sizes (R14). */
  settle(index: LogIndex): void {
    this.#sizes.settle(index);
  }

  /** Loads the entries recovered from disk. The log must be empty. */
  restore({ configurations, from, runs, sizes, to }: RestartEntries): void {
    invariant(from === this.#lastIndex + 1, "entries are appended without a gap");
    if (sizes instanceof EntrySizes) this.#sizes = sizes;
    else for (let at = 0; at < to - from; at += 1) this.#sizes.append(from + at, sizes[at] ?? 0);
    for (const run of runs) {
      invariant(run.term >= this.lastTerm, "terms in a log never fall");
      this.#runs.push({ term: run.term, from: run.from });
    }
    for (const entry of configurations) this.#configurations.push(entry);
    this.#lastIndex = logIndex(to - 1);
  }

  append(entryTerm: Term, bytes: number, configuration: Configuration | null): LogIndex {
    invariant(entryTerm >= this.lastTerm, "terms in a log never fall");
    const index = logIndex(this.#lastIndex + 1);
    const run = this.#runs.at(-1);
    if (run === undefined || run.term !== entryTerm) this.#runs.push({ term: entryTerm, from: index });
    this.#sizes.append(index, bytes);
    if (configuration !== null) this.#configurations.push({ index, configuration });
    this.#lastIndex = index;
    return index;
  }

  /** Appends the entries of `shapes` from index `from` on, which must be `lastIndex + 1`. */
  appendShapes(shapes: EntryShapes, from: LogIndex): void {
    invariant(from === this.#lastIndex + 1, "entries are appended without a gap");
    let configurationAt = 0;
    while (
      configurationAt < shapes.configurations.length &&
      (shapes.configurations[configurationAt]?.index ?? Infinity) < from
    )
      configurationAt += 1;
    for (const run of shapes.runs) {
      for (let index = Math.max(run.from, from); index < run.to; index += 1) {
        const entry = shapes.configurations[configurationAt];
        const configuration = entry !== undefined && entry.index === index ? entry.configuration : null;
        if (configuration !== null) configurationAt += 1;
        this.append(run.term, shapes.sizes[index - shapes.from] ?? 0, configuration);
      }
    }
  }

  /** Drops the entries at and above `from`, which may restore an earlier configuration (R21). */
  truncate(from: LogIndex): void {
    invariant(from > this.#base.index && from <= this.#lastIndex, "only entries of the log are truncated");
    while ((this.#runs.at(-1)?.from ?? 0) >= from) this.#runs.pop();
    while ((this.#configurations.at(-1)?.index ?? 0) >= from) this.#configurations.pop();
    this.#sizes.truncate(from);
    this.#lastIndex = logIndex(from - 1);
  }

  /** Returns the exclusive end of the entries from `from` on that fit in `bytesMax`, but at least `from + 1`. */
  endWithin(from: LogIndex, bytesMax: number): LogIndex {
    return logIndex(this.#sizes.endWithin(from, this.#lastIndex + 1, bytesMax));
  }

  bytesIn(from: LogIndex, to: LogIndex): number {
    invariant(from > this.#base.index && to <= this.#lastIndex + 1, "the range is in the log");
    return this.#sizes.bytesIn(from, to);
  }

  /** Returns the term runs that cover [from, to), clipped to that range. */
  runsIn(from: LogIndex, to: LogIndex): TermRun[] {
    const runs: TermRun[] = [];
    if (from >= to) return runs;
    for (let at = this.#runAt(from); at < this.#runs.length; at += 1) {
      const run = this.#runs[at];
      if (run === undefined || run.from >= to) break;
      const end = this.#runs[at + 1]?.from ?? this.#lastIndex + 1;
      runs.push({
        term: run.term,
        from: logIndex(Math.max(run.from, from)),
        to: logIndex(Math.min(end, to)),
      });
    }
    return runs;
  }

  shapes(from: LogIndex, to: LogIndex): EntryShapes {
    const sizes: number[] = [];
    for (let index = from; index < to; index = logIndex(index + 1)) sizes.push(this.sizeAt(index));
    const configurations =
      this.#configurations.length === 0
        ? this.#configurations
        : this.#configurations.filter((entry) => entry.index >= from && entry.index < to);
    return { from, to, runs: this.runsIn(from, to), sizes, configurations };
  }

  /**
   * Returns the largest index at or below `index` whose term is at most `maxTerm`. The result is below the base if that
   * index is compacted.
   *
   * If another log has `maxTerm` at `index`, none of its earlier entries has a higher term, so the two logs cannot
   * match after the returned index. Leader and follower use this to skip a whole term per rejected append (R13).
   */
  lastAtOrBelow(index: LogIndex, maxTerm: Term): LogIndex {
    const baseIndex = this.#base.index;
    let candidate: number = Math.min(index, this.#lastIndex);
    while (candidate > baseIndex) {
      const run = this.#runs[this.#runAt(logIndex(candidate))];
      if (run === undefined || run.term <= maxTerm) return logIndex(candidate);
      candidate = Math.max(run.from - 1, baseIndex);
    }
    return logIndex(candidate === baseIndex && this.#base.term > maxTerm ? baseIndex - 1 : candidate);
  }

  /** Returns the position in #runs of the run that contains `index`. */
  #runAt(index: LogIndex): number {
    const last = this.#runs.length - 1;
    if ((this.#runs[last]?.from ?? Infinity) <= index) return last;
    return partitionPoint(last, (at) => (this.#runs[at + 1]?.from ?? Infinity) <= index);
  }
}

import type {
  Configuration,
  ConfigurationAt,
  EntryKind,
  EntryShapes,
  LogBase,
  LogIndex,
  Proposal,
  ServerId,
  Term,
} from "../../dist/core/index.js";
import { SimulationFailure } from "./failure.js";
import { mix } from "./random.js";

/** A client's command, which also serves as the core's proposal. */
export interface Command extends Proposal {
  /** A number that is unique to this attempt. A retry gets a new one. */
  readonly attempt: number;
  /** The session, or 0 if the command has none and is not deduplicated. */
  readonly session: number;
  /** The number within the session. A retry reuses the number of the first attempt. */
  readonly sequence: number;
  readonly key: string;
  readonly action: Action;
}

export type Action =
  | { readonly kind: "write"; readonly value: number }
  | { readonly kind: "cas"; readonly expected: number | null; readonly value: number };

/** An entry with its body. The proposing leader creates the object, and all servers share it. */
export interface SimEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly bytes: number;
  readonly command: Command | null;
  readonly configuration: Configuration | null;
  /** Hashes of the log up to the previous entry and up to this one. Equal hashes mean equal logs. */
  readonly prevChain: number;
  readonly chain: number;
}

export function chainOf(
  prevChain: number,
  index: number,
  entryTerm: number,
  command: Command | null,
  kind: EntryKind,
): number {
  return mix(mix(mix(mix(prevChain, index), entryTerm), command?.attempt ?? -1), kind.length);
}

/** A log's base, with the chain hash of all entries that it covers. */
export interface SimBase {
  readonly base: LogBase;
  readonly chain: number;
}

export const NO_MEMBERS: Configuration = {
  voters: [],
  outgoing: [],
  learners: [],
  witnesses: [],
  autoLeave: false,
  lease: null,
};

/** Returns the base of an empty log. A joining server has no members until it receives the log. */
export function startOfLog(configuration: Configuration): SimBase {
  return { base: { index: 0 as LogIndex, term: 0 as Term, configuration }, chain: 0 };
}

/** A base and the entries after it. It represents a server's log in memory or on disk. */
export class EntryLog {
  #base: SimBase;
  #entries: SimEntry[];
  /** The indexes of the configuration entries after the base. */
  readonly #configurations: number[];

  constructor(base: SimBase, entries: readonly SimEntry[] = []) {
    this.#base = base;
    this.#entries = [...entries];
    this.#configurations = [];
    for (const entry of entries) if (entry.configuration !== null) this.#configurations.push(entry.index);
  }

  clone(): EntryLog {
    return new EntryLog(this.#base, this.#entries);
  }

  get base(): LogBase {
    return this.#base.base;
  }

  get baseIndex(): number {
    return this.#base.base.index;
  }

  get lastIndex(): number {
    return this.baseIndex + this.#entries.length;
  }

  /** The configuration in force is the latest one, committed or not (R21). */
  get configurationIndex(): number {
    return this.#configurations.at(-1) ?? this.baseIndex;
  }

  get configuration(): Configuration {
    return this.at(this.configurationIndex)?.configuration ?? this.base.configuration;
  }

  /** Returns the base's configuration and all later ones, with their indexes. */
  configurationsAt(): ConfigurationAt[] {
    const { index, configuration } = this.base;
    const above = this.#configurations.flatMap((place) => {
      const entry = this.at(place);
      return entry === null || entry.configuration === null
        ? []
        : [{ index: entry.index, configuration: entry.configuration }];
    });
    return [{ index, configuration }, ...above];
  }

  /** Returns the configuration that was in force at `index`. */
  configurationBelow(index: number): Configuration {
    return (
      this.configurationsAt().findLast((at) => at.index <= index)?.configuration ?? this.base.configuration
    );
  }

  at(index: number): SimEntry | null {
    return this.#entries[index - this.baseIndex - 1] ?? null;
  }

  /** Returns the chain hash at `index`, or null if the index is outside this log. */
  chainAt(index: number): number | null {
    if (index === this.baseIndex) return this.#base.chain;
    return this.at(index)?.chain ?? null;
  }

  /** Returns whether the log has the entry with this chain hash, or has already compacted `index`. */
  holds(index: number, chain: number): boolean {
    return index < this.baseIndex || this.chainAt(index) === chain;
  }

  /** Truncates the log at the first entry's index, and appends `entries`. */
  replace(entries: readonly SimEntry[]): void {
    const [first] = entries;
    if (first === undefined) return;
    const keep = first.index - this.baseIndex - 1;
    if (keep < 0 || keep > this.#entries.length) {
      throw new SimulationFailure(
        "a write leaves no gap in the log",
        `it begins at ${first.index}, the log goes from ${this.baseIndex} to ${this.lastIndex}`,
      );
    }
    this.#entries.length = keep;
    while ((this.#configurations.at(-1) ?? 0) >= first.index) this.#configurations.pop();
    for (const entry of entries) {
      this.#entries.push(entry);
      if (entry.configuration !== null) this.#configurations.push(entry.index);
    }
  }

  /** Discards all entries and sets a new base (R23). */
  reset(base: SimBase): void {
    this.#base = base;
    this.#entries = [];
    this.#configurations.length = 0;
  }

  /** Discards the entries up to the new base. */
  compact(base: SimBase): void {
    const { index } = base.base;
    if (index <= this.baseIndex) return;
    this.#entries = this.#entries.slice(index - this.baseIndex);
    this.#base = base;
    while ((this.#configurations[0] ?? Infinity) <= index) this.#configurations.shift();
  }

  slice(from: number, to: number): SimEntry[] {
    return this.#entries.slice(from - this.baseIndex - 1, to - this.baseIndex - 1);
  }

  /** Returns the metadata of all entries, in the form that a restarting core needs. */
  shapes(): EntryShapes {
    const runs: { term: Term; from: LogIndex; to: LogIndex }[] = [];
    for (const entry of this.#entries) {
      const run = runs.at(-1);
      const to = (entry.index + 1) as LogIndex;
      if (run !== undefined && run.term === entry.term) run.to = to;
      else runs.push({ term: entry.term, from: entry.index, to });
    }
    return {
      from: (this.baseIndex + 1) as LogIndex,
      to: (this.lastIndex + 1) as LogIndex,
      runs,
      sizes: this.#entries.map((entry) => entry.bytes),
      configurations: this.#entries.flatMap(({ index, configuration }) =>
        configuration === null ? [] : [{ index, configuration }],
      ),
    };
  }
}

/** Servers are named "s1", "s2" and so on. */
export function nameServer(number: number): ServerId {
  return `s${number}` as ServerId;
}

export function numberOf(id: ServerId): number {
  return Number(id.slice(1));
}

import { tunable } from "@raftkv/base";
import type { Command, StreamReads } from "@raftkv/fsm";
import { stepFactor } from "../../scheduling/overdue.js";
import { BackgroundScan } from "./background-scan.js";

export type DueStreams = Pick<StreamReads, "needingUpkeep" | "upkeep" | "sweep" | "chunksWaiting">;

/** The shortest interval between rounds. A round is one pass over all streams that need upkeep. */
const ROUND_MS = tunable(500, [50]);
/** The most streams examined in one background read. */
const SCAN_STREAMS_MAX = tunable(32, [1]);

/** Applies retention limits, deletes trimmed chunks and ends abandoned streams. Each term has its own instance. */
export class StreamUpkeep {
  readonly #streams: DueStreams;
  readonly #wallMs: () => number;
  /** Runs `#prepareCommands` in the background. A later call of `next` finds its results in `#readyCommands`. */
  readonly scan = new BackgroundScan();
  #roundStartMs = -Infinity;
  /** When the round finished, or null while it is in progress. */
  #roundEndMs: number | null = null;
  /** The streams that this round has not examined yet. */
  #unexaminedNames: Uint8Array[] = [];
  /** The commands that the scan has prepared, all of the kind "streamUpkeep". */
  readonly #readyCommands: Command[] = [];
  /** The streams in this round that may have more chunks to delete than fit in one entry. */
  #unfinishedTrims: Uint8Array[] = [];
  /** Work has been left undone since then without shrinking, so a single large trim is not late. Otherwise Infinity. */
  #busySinceMs = Infinity;
  #leastWaiting = Infinity;

  constructor(streams: DueStreams, wallMs: () => number) {
    this.#streams = streams;
    this.#wallMs = wallMs;
  }

  /** A long round over many streams is no backlog, so this counts only up to the start of the current round. */
  get lateMs(): number {
    return this.#roundStartMs - this.#busySinceMs;
  }

  /**
   * Returns the commands to propose together with the last one. The log's format fixes how much one entry trims, so a
   * larger step consists of several entries (C29).
   */
  alongside(nowMs: number): Command[] {
    const count = stepFactor(nowMs - this.#busySinceMs) - 1;
    if (count === 0) return [];
    const commands: (Command | null)[] = [];
    while (this.#readyCommands.length > 0) commands.push(this.#takeReady());
    while (this.#roundEndMs !== null && commands.length < count) commands.push(this.#continueTrim());
    return commands.filter((command) => command !== null);
  }

  /** Returns the next command, or null. No earlier command may be in flight. `nowMs` is monotonic. */
  next(nowMs: number): Command | null {
    if (this.scan.isRunning) return null;
    if (this.#readyCommands.length > 0) return this.#takeReady();
    if (this.#unexaminedNames.length === 0) {
      this.#roundEndMs ??= nowMs;
      const sinceStartMs = nowMs - this.#roundStartMs;
      // A large trim takes many entries. A round proposes only the first, and the gap before the next round is used for
      // the rest, which are called sweeps. A round over many streams can outlast `ROUND_MS` and would leave no gap, so
      // sweeps may delay the next round for as long as this one took.
      const roundAndGapMs = Math.max(ROUND_MS, 2 * (this.#roundEndMs - this.#roundStartMs));
      const sweep = sinceStartMs < roundAndGapMs ? this.#continueTrim() : null;
      if (this.#unfinishedTrims.length === 0) this.#busySinceMs = this.#leastWaiting = Infinity;
      if (sweep !== null || sinceStartMs < ROUND_MS) return sweep;
      const waiting = this.#unfinishedTrims.length > 0 ? this.#streams.chunksWaiting : Infinity;
      if (waiting < this.#leastWaiting) [this.#busySinceMs, this.#leastWaiting] = [nowMs, waiting];
      this.#roundStartMs = nowMs;
      this.#roundEndMs = null;
      this.#unfinishedTrims = [];
      this.#unexaminedNames = this.#streams.needingUpkeep(this.#wallMs());
    }
    if (this.#unexaminedNames.length === 0) return null;
    this.#busySinceMs = Math.min(this.#busySinceMs, nowMs);
    const names = this.#unexaminedNames.splice(0, SCAN_STREAMS_MAX);
    this.scan.start(() => this.#prepareCommands(names));
    return null;
  }

  #takeReady(): Command | null {
    const command = this.#readyCommands.shift() ?? null;
    if (command?.kind === "streamUpkeep") this.#unfinishedTrims.push(command.name);
    return command;
  }

  /** Returns the next command of a trim that this round left unfinished, or null. The trims take turns. */
  #continueTrim(): Command | null {
    for (let name = this.#unfinishedTrims.pop(); name !== undefined; name = this.#unfinishedTrims.pop()) {
      const command = this.#streams.sweep(name, this.#wallMs());
      if (command === null) continue;
      this.#unfinishedTrims.unshift(name);
      return command;
    }
    return null;
  }

  async #prepareCommands(names: readonly Uint8Array[]): Promise<void> {
    for (const name of names) {
      const command = await this.#streams.upkeep(name, this.#wallMs());
      if (command !== null) this.#readyCommands.push(command);
    }
  }
}

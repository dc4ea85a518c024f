import type { Command, StreamReads } from "@raftkv/fsm";
import { BackgroundLook } from "./background-look.js";

/** All streams are looked at this often. A round costs no read of the store for a stream that needs nothing. */
const ROUND_MS = 500;
/** Streams whose commands are worked out in one go. */
const LOOK_STREAMS_MAX = 32;

/** Trims streams by their settings, deletes the chunks behind trims and ends abandoned streams, for one leadership. */
export class StreamUpkeep {
  readonly #streams: StreamReads;
  readonly #wallMs: () => number;
  readonly #look = new BackgroundLook();
  #roundAtMs = -Infinity;
  /** Null until every stream of this round was seen to. */
  #roundEndMs: number | null = null;
  /** The streams of this round that are still to be seen to. */
  #names: Uint8Array[] = [];
  readonly #ready: Command[] = [];
  /** The streams of this round that may have more chunks to delete than one entry takes. */
  #sweeping: Uint8Array[] = [];

  constructor(streams: StreamReads, wallMs: () => number) {
    this.#streams = streams;
    this.#wallMs = wallMs;
  }

  /** To be asked while none of its commands is under way. `nowMs` is of a monotonic clock. */
  next(nowMs: number): Command | null {
    if (this.#look.isRunning) return null;
    const command = this.#ready.shift();
    if (command?.kind === "streamUpkeep") {
      this.#sweeping.push(command.name);
      return command;
    }
    if (this.#names.length === 0) {
      this.#roundEndMs ??= nowMs;
      const sinceMs = nowMs - this.#roundAtMs;
      // Long trims get as much time as the round took, or many streams would leave each of them one entry a round.
      const sweepsMs = Math.max(ROUND_MS, 2 * (this.#roundEndMs - this.#roundAtMs));
      const sweep = sinceMs < sweepsMs ? this.#sweepOn() : null;
      if (sweep !== null || sinceMs < ROUND_MS) return sweep;
      this.#roundAtMs = nowMs;
      this.#roundEndMs = null;
      this.#sweeping = [];
      this.#names = this.#streams.needingUpkeep(this.#wallMs());
    }
    if (this.#names.length > 0)
      this.#look.start(() => this.#workOut(this.#names.splice(0, LOOK_STREAMS_MAX)));
    return null;
  }

  /** Between the rounds a long trim goes on at full speed. */
  #sweepOn(): Command | null {
    for (let name = this.#sweeping.at(-1); name !== undefined; name = this.#sweeping.at(-1)) {
      const command = this.#streams.sweep(name, this.#wallMs());
      if (command !== null) return command;
      this.#sweeping.pop();
    }
    return null;
  }

  async #workOut(names: readonly Uint8Array[]): Promise<void> {
    for (const name of names) {
      const command = await this.#streams.upkeep(name, this.#wallMs());
      if (command !== null) this.#ready.push(command);
    }
  }
}

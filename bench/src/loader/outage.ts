import type { Outage } from "./protocol.js";

/** A signalled node may still answer requests that started this soon after the mark. */
const GRACE_MICROS = 5_000;

/** Measures the gaps between acknowledgements after the mark, which is the moment when the leader was signalled. */
export class OutageWatch {
  readonly #last: number[];
  readonly #gaps: number[];
  #lastOfAll: number;
  #gapOfAll = 0;
  #mark: number | null = null;
  #first: number | null = null;
  readonly #onRecovered: (at: number) => void;

  constructor(clients: number, onRecovered: (at: number) => void) {
    const now = epochMicros();
    this.#last = Array.from({ length: clients }, () => now);
    this.#gaps = Array.from({ length: clients }, () => 0);
    this.#lastOfAll = now;
    this.#onRecovered = onRecovered;
  }

  /** `at` is in microseconds since 1970, because all processes on the machine share that clock. */
  setMark(at: number): void {
    this.#mark = at;
  }

  acknowledged(client: number, begin: number): void {
    const now = epochMicros();
    if (this.#mark !== null) {
      this.#gaps[client] = Math.max(this.#gaps[client] as number, now - (this.#last[client] as number));
    }
    this.#last[client] = now;
    this.#anybody(begin, now);
  }

  /** Records a successful probe. A probe belongs to no client and only shows that writes succeed again. */
  probed(begin: number): void {
    this.#anybody(begin, epochMicros());
  }

  #anybody(begin: number, now: number): void {
    if (this.#mark !== null) {
      this.#gapOfAll = Math.max(this.#gapOfAll, now - this.#lastOfAll);
      if (this.#first === null && begin > this.#mark + GRACE_MICROS) {
        this.#first = now;
        this.#onRecovered(now);
      }
    }
    this.#lastOfAll = now;
  }

  /** A client without an acknowledgement since the mark counts as waiting until now. */
  result(): Outage {
    const mark = this.#mark ?? 0;
    const now = epochMicros();
    const gaps = this.#gaps.map((gap, client) => {
      const last = this.#last[client] as number;
      return last < mark ? now - last : gap;
    });
    return {
      firstAckMicros: this.#first === null ? -1 : Math.round(this.#first - mark),
      gapMicros: Math.round(Math.max(this.#gapOfAll, now - this.#lastOfAll)),
      clientGapMicros: Math.round(Math.max(...gaps)),
    };
  }
}

export function epochMicros(): number {
  return (performance.timeOrigin + performance.now()) * 1000;
}

import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";

const ERAS_MAX = 4_096;

/** The revisions from `first` up to the next era share an origin. It is 0 while the voters have not agreed on it. */
interface Era {
  readonly first: number;
  originMs: number;
  /** Whether log time stood still inside or after the era before its origin was known. */
  isApproximate: boolean;
}

/**
 * The calendar's past origins, which turn the log time in a stamp into a date (F16). An origin applies from the start
 * of the lapse that it ends, so that a change made just after downtime gets its true time.
 */
export class Origins {
  #eras: Era[] = [];

  /** Starts an era after `revision`, unless the last era still waits for its origin. */
  lapse(revision: number): void {
    const eras = this.#eras;
    if (eras.at(-1)?.originMs === 0) return;
    if (eras.at(-1)?.first === revision + 1) eras.pop();
    if (eras.length >= ERAS_MAX) this.#mergeClosest();
    eras.push({ first: revision + 1, originMs: 0, isApproximate: false });
  }

  /**
   * Notes a new term. If changes still wait for their origin, the next one would add the downtime since then to their
   * times. They therefore take the origin before theirs, and stay approximate.
   */
  interrupt(revision: number): void {
    const [last, before] = [this.#eras.at(-1), this.#eras.at(-2)];
    if (last?.originMs !== 0 || last.first > revision) return;
    last.isApproximate = true;
    last.originMs = before?.originMs ?? 0;
  }

  /** Must follow a call of `lapse`. */
  agree(originMs: number): void {
    (this.#eras.at(-1) as Era).originMs = originMs;
  }

  /** Returns the origin for a revision's stamp, or 0 if it is not known yet. */
  of(revision: number): number {
    return this.#eras.findLast(({ first }) => first <= revision)?.originMs ?? 0;
  }

  isApproximate(revision: number): boolean {
    const era = this.#eras.findLast(({ first }) => first <= revision);
    return era === undefined || era.originMs === 0 || era.isApproximate;
  }

  write(writer: ByteWriter): void {
    writer.list(this.#eras, (_, { first, originMs, isApproximate }) => {
      writer.varint(first);
      writer.varint(originMs);
      writer.byte(isApproximate ? 1 : 0);
    });
  }

  read(reader: ByteReader): void {
    this.#eras = reader.list(() => ({
      first: reader.varint(),
      originMs: reader.varint(),
      isApproximate: reader.byte() !== 0,
    }));
  }

  #mergeClosest(): void {
    const eras = this.#eras;
    const steps = eras.slice(1).map((era, at) => Math.abs(era.originMs - (eras[at] as Era).originMs));
    eras.splice(1 + steps.indexOf(Math.min(...steps)), 1);
  }
}

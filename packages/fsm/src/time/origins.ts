import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { CLOCK_TOLERANCE_MS } from "./calendar.js";

/** At this many eras, two are merged before another is added. */
const ERAS_MAX = 4_096;

/**
 * The revisions from `first` up to the next era. They share an *origin*, which is wall-clock time minus log time. The
 * origin is 0 while the voters have not agreed on it.
 */
interface Era {
  readonly first: number;
  originMs: number;
  /** Whether a new term began before the origin was known. */
  isApproximate: boolean;
}

/**
 * Remembers past origins, so that the log time stored with a change can be turned into a date (F16). Log time stands
 * still while there is no leader, so the origin becomes unknown (it "lapses") until the voters agree on a new one. The
 * new origin applies from the start of the lapse, so that a change made just after downtime gets its true time.
 */
export class Origins {
  #eras: Era[] = [];

  /** Starts an era after `revision`, unless the last era still waits for its origin. */
  lapse(revision: number): void {
    if (this.#eras.at(-1)?.originMs !== 0) this.#begin(revision);
  }

  /**
   * Notes a new term. The next origin will include the time without a leader, so the changes that still wait for one
   * will get too late a date. Their era is therefore marked as approximate, and later changes get an era of their own.
   */
  interrupt(revision: number): void {
    const last = this.#eras.at(-1);
    if (last?.originMs !== 0) return;
    last.isApproximate = true;
    this.#begin(revision);
  }

  agree(originMs: number): void {
    for (const era of this.#eras) if (era.originMs === 0) era.originMs = originMs;
  }

  /** The eras whose origins are known, oldest first. */
  get agreed(): readonly Readonly<Pick<Era, "first" | "originMs">>[] {
    return this.#eras.filter(({ originMs }) => originMs !== 0);
  }

  /** Returns the origin for a revision's stamp, or 0 if it is not known yet. */
  of(revision: number): number {
    return this.#eras.findLast(({ first }) => first <= revision)?.originMs ?? 0;
  }

  /** Returns whether a revision was written in a lapse that has not ended yet. */
  isWaiting(revision: number): boolean {
    return this.#eras.findLast(({ first }) => first <= revision)?.originMs === 0;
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

  #begin(revision: number): void {
    const eras = this.#eras;
    // An era that has no revision yet is replaced.
    if (eras.at(-1)?.first === revision + 1) eras.pop();
    if (eras.length >= ERAS_MAX) this.#mergeClosest();
    eras.push({ first: revision + 1, originMs: 0, isApproximate: false });
  }

  /** Merges the two adjacent eras whose origins differ least. */
  #mergeClosest(): void {
    const eras = this.#eras;
    const differencesMs = eras.slice(1).map((era, at) => Math.abs(era.originMs - (eras[at] as Era).originMs));
    const survivorIndex = differencesMs.indexOf(Math.min(...differencesMs));
    const [absorbedEra] = eras.splice(survivorIndex + 1, 1);
    const hasMoved = (differencesMs[survivorIndex] as number) > CLOCK_TOLERANCE_MS;
    (eras[survivorIndex] as Era).isApproximate ||= (absorbedEra as Era).isApproximate || hasMoved;
  }
}

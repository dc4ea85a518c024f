/** The cluster's commit index is sampled at this interval. */
const SAMPLE_MS = 250;
const BEHIND_MS = 1_000;
/** The trend spans this many samples, because one checkpoint can hold a member up for a second. */
const SAMPLES_MAX = 20;

/** Describes a member that has not applied what was committed more than a second ago. */
export interface Lag {
  /** The committed entries that the member has not applied. */
  readonly entries: number;
  /** The lag shrinks by this many entries a second. The number is negative if the lag grows. */
  readonly gainPerSecond: number;
}

interface Sample {
  readonly atMs: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
}

/** Measures how far this member is behind the cluster. It judges by time, so that it suits every load. */
export class LagMeter {
  readonly #sample: () => Sample;
  /** The oldest sample comes first. */
  #samples: Sample[] = [];

  /** @param sample returns the highest commit index of any member, and this member's applied index. */
  constructor(sample: () => Sample) {
    this.#sample = sample;
  }

  tick(nowMs: number): void {
    if (nowMs - (this.#samples.at(-1)?.atMs ?? -Infinity) < SAMPLE_MS) return;
    this.#samples = [...this.#samples, this.#sample()].slice(-SAMPLES_MAX);
  }

  /** Returns null if this member keeps up. */
  read(): Lag | null {
    const now = this.#sample();
    const first = this.#samples.find(({ commitIndex }) => commitIndex > now.appliedIndex);
    if (first === undefined || now.atMs - first.atMs < BEHIND_MS) return null;
    const entries = now.commitIndex - now.appliedIndex;
    const gain = first.commitIndex - first.appliedIndex - entries;
    return entries > 0
      ? { entries, gainPerSecond: Math.round((1_000 * gain) / (now.atMs - first.atMs)) }
      : null;
  }
}

/** Returns a phrase such as "52,000 entries behind and gaining, about 4s left". */
export function lagText({ entries, gainPerSecond }: Lag): string {
  const behind = `${grouped(entries)} ${entries === 1 ? "entry" : "entries"} behind`;
  if (gainPerSecond > 0) return `${behind} and gaining, ${timeLeftText(entries / gainPerSecond)}`;
  if (gainPerSecond === 0) return `${behind} and not gaining`;
  return `${behind} and losing ${grouped(-gainPerSecond)} more each second`;
}

/** `toLocaleString` would make a node that is already behind load its locale data. */
function grouped(count: number): string {
  return String(count).replaceAll(/\B(?=(?:\d{3})+$)/g, ",");
}

export function timeLeftText(seconds: number): string {
  return `about ${seconds <= 119 ? `${Math.ceil(seconds)}s` : `${Math.round(seconds / 60)}m`} left`;
}

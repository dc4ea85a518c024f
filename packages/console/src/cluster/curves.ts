import type { MemberVitals } from "@raftkv/node";

export type Vitals = Extract<MemberVitals, { state: "answered" }>["vitals"];
type Sample = Vitals["samples"][number];
/** An event that the charts mark, such as a member's start or an election. */
export type Mark = Pick<Vitals["marks"][number], "second" | "kind" | "text">;

export const KEPT_SECONDS = 600;
const MARKS_MAX = 50;

/** One second of the whole cluster. A latency is in milliseconds, and null in a second without such requests. */
export type Point = readonly [
  second: number,
  writes: number,
  reads: number,
  writeMedian: number | null,
  writeP99: number | null,
  readMedian: number | null,
  readP99: number | null,
];

/** The time series of the charts, summed over all members. Samples are kept here, so a dead member's still count. */
export class Curves {
  readonly #members = new Map<string, { samples: Map<number, Sample>; marks: readonly Mark[] }>();
  /** `stampMs` is the time of the update that last computed the point. */
  #points: { readonly point: Point; readonly stampMs: number }[] = [];
  /** The earliest start of any member. No points are computed before it. */
  #firstSecond = Infinity;

  /** Takes the members' samples from `fromSecond` on, and computes the points up to `lastSecond` again. */
  update(
    reports: ReadonlyMap<string, Vitals>,
    span: { fromSecond: number; lastSecond: number; stampMs: number },
  ): void {
    const { fromSecond, lastSecond, stampMs } = span;
    const oldestSecond = lastSecond - KEPT_SECONDS + 1;
    for (const [name, vitals] of reports) this.#merge(name, vitals, fromSecond);
    this.#forgetBefore(oldestSecond);
    const from = Math.max(fromSecond, oldestSecond, this.#firstSecond);
    const boundsMs = [...reports.values()][0]?.boundsMs ?? [];
    this.#points = this.#points.filter(({ point: [second] }) => second >= oldestSecond && second < from);
    for (let second = from; second <= lastSecond; second += 1)
      this.#points.push({ point: this.#pointOf(second, boundsMs), stampMs });
  }

  /** The writes in the last second. */
  get writes(): number {
    return this.#points.at(-1)?.point[1] ?? 0;
  }

  /** Newest first. Every member reports the same election, which is listed once, at its earliest sighting. */
  get marks(): Mark[] {
    const allMarks = [...this.#members.values()]
      .flatMap(({ marks }) => marks)
      .sort((a, b) => a.second - b.second);
    const isRepeat = ({ kind, text }: Mark, at: number): boolean =>
      kind === "election" && allMarks.findIndex((other) => other.text === text) < at;
    return allMarks
      .filter((mark, at) => !isRepeat(mark, at))
      .slice(-MARKS_MAX)
      .reverse();
  }

  pointsSince(stampMs: number): Point[] {
    return this.#points.filter((one) => one.stampMs > stampMs).map(({ point }) => point);
  }

  #merge(name: string, { marks, samples }: Vitals, fromSecond: number): void {
    const history = this.#members.get(name) ?? { samples: new Map<number, Sample>(), marks: [] };
    const startSecond = marks.find(({ kind }) => kind === "start")?.second ?? -Infinity;
    // The estimate of a member's clock may have changed, which moves a known sample to another second.
    for (const second of history.samples.keys())
      if (second >= Math.max(fromSecond, startSecond)) history.samples.delete(second);
    for (const sample of samples) history.samples.set(sample.second, sample);
    // A member forgets its marks when it restarts.
    history.marks = [...history.marks.filter(({ second }) => second < startSecond - 1), ...marks];
    this.#members.set(name, history);
    this.#firstSecond = Math.min(this.#firstSecond, startSecond);
  }

  #forgetBefore(oldestSecond: number): void {
    for (const history of this.#members.values()) {
      for (const second of history.samples.keys()) if (second < oldestSecond) history.samples.delete(second);
      history.marks = history.marks.filter(({ second }) => second >= oldestSecond);
    }
  }

  #pointOf(second: number, boundsMs: readonly number[]): Point {
    const samples = [...this.#members.values()].flatMap((member) => member.samples.get(second) ?? []);
    const mergedHistogram = (times: "writeTimes" | "readTimes"): number[] =>
      [...boundsMs, Infinity].map((_, at) => sum(samples.map((sample) => sample[times][at] ?? 0)));
    const writeBuckets = mergedHistogram("writeTimes");
    const readBuckets = mergedHistogram("readTimes");
    return [
      second,
      sum(writeBuckets),
      sum(samples.map((sample) => sample.reads)),
      quantile(writeBuckets, boundsMs, 0.5),
      quantile(writeBuckets, boundsMs, 0.99),
      quantile(readBuckets, boundsMs, 0.5),
      quantile(readBuckets, boundsMs, 0.99),
    ];
  }
}

const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);

/** Interpolates within a bucket, as Prometheus and `raftkv top` do. Three digits are more than the buckets can tell. */
function quantile(counts: readonly number[], boundsMs: readonly number[], share: number): number | null {
  let remainingRank = share * sum(counts);
  for (const [at, count] of counts.entries()) {
    const lowMs = boundsMs[at - 1] ?? 0;
    const highMs = boundsMs[at] ?? lowMs;
    if (count > 0 && remainingRank <= count)
      return Number((lowMs + ((highMs - lowMs) * remainingRank) / count).toPrecision(3));
    remainingRank -= count;
  }
  return null;
}

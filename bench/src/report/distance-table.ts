import { spread, times } from "./format.js";
import type { Origin } from "./results.js";
import { median } from "./summary.js";
import type { Table } from "./tables.js";

const TITLES = {
  put: "a lone put, ms",
  get: "gets at random, ms",
  followerGet: "gets through a follower, ms",
  freeLock: "take and release a free lock, round trips",
  handOver: "hand a lock to the next of eight, round trips",
  putters: "256 putters, puts a second",
  puttersCpu: "256 putters: CPU for a put, µs",
  catchUp: "restart and catch up on 100 MB, s",
  catchUpCpu: "catching up: CPU, s",
  largePut: "a far client puts 1 MB, ms",
} as const;
const SIDES = ["etcd", "before", "raftkv"] as const;

type Figure = keyof typeof TITLES;
export type DistanceFigures = Readonly<Partial<Record<Figure, number>>>;

interface Bar {
  readonly bound: "at most" | "at least";
  readonly limit: number;
  /** What the limit is a multiple of, or null for a count of round trips. */
  readonly of: "a lone put" | "etcd" | null;
}

/** Over shorter links, the processor and the disk hide the round trips that the bars are about. */
const BARS_AT_MS = 40;
const BARS: Partial<Record<Figure, Bar>> = {
  get: { bound: "at most", limit: 1.15, of: "a lone put" },
  followerGet: { bound: "at most", limit: 2.15, of: "a lone put" },
  freeLock: { bound: "at most", limit: 3, of: null },
  handOver: { bound: "at most", limit: 2, of: null },
  putters: { bound: "at least", limit: 1, of: "etcd" },
  catchUp: { bound: "at most", limit: 1.5, of: "etcd" },
  largePut: { bound: "at most", limit: 1.2, of: "etcd" },
};

export interface DistanceSample {
  readonly side: (typeof SIDES)[number];
  readonly roundTripMs: number;
  readonly figures: DistanceFigures;
}

/** The contents of `distance.json`. */
export interface DistanceResults extends Origin {
  readonly rounds: number;
  readonly versions: readonly string[];
  readonly samples: readonly DistanceSample[];
}

export function distanceTable({ samples }: Pick<DistanceResults, "samples">): Table {
  const sides = SIDES.filter((side) => samples.some((sample) => sample.side === side));
  const rowsAt = (ms: number): string[][] => {
    const values = (side: DistanceSample["side"], figure: Figure): number[] =>
      samples.flatMap((one) =>
        one.side === side && one.roundTripMs === ms ? (one.figures[figure] ?? []) : [],
      );
    const judge = (figure: Figure): string[] => {
      const bar = BARS[figure];
      if (bar === undefined || ms !== BARS_AT_MS) return ["", ""];
      const { bound, limit, of } = bar;
      const text = `${bound} ${limit}${of === null ? "" : ` × ${of}`}`;
      const base = of === null ? [1] : of === "etcd" ? values("etcd", figure) : values("raftkv", "put");
      if (base.length === 0) return [text, "not judged"];
      const ratio = median(values("raftkv", figure)) / median(base);
      const found = of === null ? Math.round(ratio) : ratio;
      const isMet = bound === "at most" ? found <= limit : found >= limit;
      return [text, `${isMet ? "met" : "missed"}: ${of === null ? found : times(found)}`];
    };
    return (Object.keys(TITLES) as Figure[])
      .filter((figure) => values("raftkv", figure).length > 0)
      .map((figure) => [
        `${ms} ms: ${TITLES[figure]}`,
        ...sides.map((side) => spread(values(side, figure))),
        ...judge(figure),
      ]);
  };
  return {
    title: "Distance: median (range)",
    head: ["measure", ...sides, "bar", "verdict"],
    rows: [...new Set(samples.map(({ roundTripMs }) => roundTripMs))].flatMap(rowsAt),
  };
}

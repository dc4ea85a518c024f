import { spread } from "./format.js";
import type { Origin } from "./results.js";
import type { Table } from "./tables.js";

const TITLES = {
  coldPut: "a lone put, cold, ms",
  put: "a lone put, ms",
  followerEvent: "its event at a follower, ms",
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
    return (Object.keys(TITLES) as Figure[])
      .filter((figure) => values("raftkv", figure).length > 0)
      .map((figure) => [`${ms} ms: ${TITLES[figure]}`, ...sides.map((side) => spread(values(side, figure)))]);
  };
  return {
    title: "Distance: median (range)",
    head: ["measure", ...sides],
    rows: [...new Set(samples.map(({ roundTripMs }) => roundTripMs))].flatMap(rowsAt),
  };
}

import { mebibytes, millis, rate, spread } from "./format.js";
import type { Measurement, Origin } from "./results.js";
import { median, percentile } from "./summary.js";
import type { Table } from "./tables.js";

export const LOAD_TITLES = {
  small: "puts of 256 bytes, 256 clients",
  large: "puts of 16 KiB, 64 clients",
  uncompacted: "the same without compaction",
  gets: "linearizable gets, 256 clients",
} as const;
export type Load = keyof typeof LOAD_TITLES;

/** Both stores are loaded through etcd's API. Each pair has the name of a side and that of its store. */
export const STORES = [
  ["grpc", "raftkv"],
  ["etcd", "etcd"],
] as const;
/** Each load is measured with each of these numbers of connections, because neither suits both stores at every load. */
export const CONNECTION_COUNTS = [4, 16] as const;

/** The contents of `sustained.json`. */
export interface SustainedResults extends Origin {
  readonly rounds: number;
  readonly seconds: number;
  readonly measurements: readonly (Measurement & { readonly connections: number })[];
}

export function sustainedTable({ measurements }: SustainedResults): Table {
  const rows = Object.entries(LOAD_TITLES).flatMap(([load, title]) =>
    STORES.flatMap(([name, store]) =>
      CONNECTION_COUNTS.flatMap((count) => {
        const rounds = measurements.filter(
          ({ connections, side, workload }) => side === name && workload === load && connections === count,
        );
        if (rounds.length === 0) return [];
        const over = (figure: (one: Measurement) => number): number => median(rounds.map(figure));
        return [
          [
            title,
            store,
            String(count),
            spread(rounds.map(({ perSecond }) => perSecond)),
            millis(over((one) => percentile(one, 99))),
            rate(over(({ operations, servers }) => (servers.cpuSeconds * 1e6) / operations)),
            mebibytes(over(({ servers }) => servers.peakResidentBytes)),
            mebibytes(over(({ servers }) => servers.mappedBytes)),
          ],
        ];
      }),
    ),
  );
  const head = [
    "load",
    "store",
    "connections",
    "requests a second",
    "p99, ms",
    "servers' CPU for a request, µs",
    "largest node",
    "its mapped files",
  ];
  return { title: "Sustained loads", head, rows };
}

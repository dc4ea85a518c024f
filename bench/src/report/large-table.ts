import { spread, times } from "./format.js";
import type { Origin } from "./results.js";
import { median } from "./summary.js";
import type { Table } from "./tables.js";

const TITLES = {
  replace: "replace a wiped member, s",
  save: "`snapshot save`, s",
  restart: "restart after kill -9, s",
  memory: "largest member, MiB",
  peak: "peak with mapped files, MiB",
  getMicros: "random get: CPU, µs",
} as const;

type Figure = keyof typeof TITLES;
export type LargeFigures = Readonly<Record<Figure, number | null>>;

export interface LargeSample {
  readonly title: string;
  readonly keys: number;
  readonly figures: LargeFigures;
}

/** The contents of `large.json`. */
export interface LargeResults extends Origin {
  readonly node: string;
  readonly samples: readonly LargeSample[];
}

/** Each store and size gets a column, and each but the first a ratio to the first. */
export function largeTable({ samples }: LargeResults): Table {
  const columnOf = ({ keys, title }: LargeSample): string => `${title}, ${keys.toLocaleString("en-US")} keys`;
  const columns = [...new Set(samples.map(columnOf))];
  const rowOf = (figure: Figure): string[] => {
    const values = columns.map((column) =>
      samples.flatMap((sample) => (columnOf(sample) === column ? (sample.figures[figure] ?? []) : [])),
    );
    return values.flatMap((own, at) => {
      const before = at === 0 ? undefined : values[0];
      if (before === undefined) return [spread(own)];
      return [spread(own), own.length > 0 && before.length > 0 ? times(median(own) / median(before)) : ""];
    });
  };
  return {
    title: "Large data, lower is better: median (range), and the ratio to the first column",
    head: ["measure", ...columns.flatMap((column, at) => (at === 0 ? [column] : [column, "ratio"]))],
    rows: (Object.keys(TITLES) as Figure[]).map((figure) => [TITLES[figure], ...rowOf(figure)]),
  };
}

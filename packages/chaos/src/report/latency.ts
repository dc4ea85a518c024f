import { LEFT, RIGHT, WIDTH, picture, px } from "./svg.js";
import type { ReportFault, TimeAxis } from "./svg.js";

export const HEIGHT = 150;
export const BUCKETS = 140;

export const LINES = {
  p50: { share: 0.5, key: ["#2f7d53", "median"] },
  p99: { share: 0.99, key: ["#c98a12", "99th percentile"] },
  longest: { share: 1, key: ["#b3261e", "longest"] },
} as const;
export const ALL_LINES = Object.keys(LINES) as readonly (keyof typeof LINES)[];

export type Request = Pick<ReportFault, "start" | "end"> & { readonly outcome: string };

interface Bucket {
  readonly middle: number;
  /** The sorted latencies, in milliseconds, of the operations that were answered in this bucket. */
  readonly latencies: readonly number[];
  readonly errors: number;
}

/** Draws the named quantiles of the latency over time, on a logarithmic scale. */
export function drawLatency(
  history: readonly Request[],
  faults: readonly ReportFault[],
  axis: TimeAxis,
  names = ALL_LINES,
): string {
  const buckets = bucketsOf(history, axis);
  const longest = buckets.map(({ latencies }) => latencies.at(-1) ?? 0);
  const top = 10 ** Math.ceil(Math.log10(Math.max(...longest, 1)) + 1e-9);
  const low = 0.1;
  const y = (ms: number): number => {
    const share = Math.log10(Math.max(ms, low) / low) / Math.log10(top / low);
    return HEIGHT - share * (HEIGHT - 8);
  };
  const grid: string[] = [];
  for (let ms = low; ms <= top; ms *= 10)
    grid.push(scaleLine(y(ms), ms >= 1000 ? `${ms / 1000} s` : `${Number(ms.toFixed(1))} ms`));
  const drawn = names.map((name) => {
    const points = buckets.map(({ latencies, middle }) =>
      latencies.length === 0 ? null : ([axis.x(middle), y(quantile(latencies, LINES[name].share))] as const),
    );
    return `<path class="line ${name}" d="${pathOf(points)}"/>`;
  });
  return picture({ axis, faults, height: HEIGHT }, grid.join("") + drawn.join(""));
}

export function bucketsOf(history: readonly Request[], axis: TimeAxis): Bucket[] {
  const width = (axis.to - axis.from) / BUCKETS;
  const latencies: number[][] = Array.from({ length: BUCKETS }, () => []);
  const errors = Array.from({ length: BUCKETS }, () => 0);
  const at = (time: number): number => Math.min(Math.floor((time - axis.from) / width), BUCKETS - 1);
  for (const { end, outcome, start } of history) {
    if (outcome !== "ok") errors[at(start)] = (errors[at(start)] ?? 0) + 1;
    else if (end !== null) latencies[at(end)]?.push(end - start);
  }
  return latencies.map((list, index) => ({
    middle: axis.from + (index + 0.5) * width,
    latencies: list.sort((a, b) => a - b),
    errors: errors[index] ?? 0,
  }));
}

/** `sorted` must be ascending and non-empty. */
export function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.max(Math.ceil(share * sorted.length) - 1, 0)] as number;
}

export function scaleLine(y: number, text: string): string {
  return `<line class="grid" x1="${LEFT}" y1="${px(y)}" x2="${WIDTH - RIGHT}" y2="${px(y)}"/><text class="tick" x="58" y="${px(y + 4)}" text-anchor="end">${text}</text>`;
}

/** Breaks the line where there is no data, so that a stall appears as a gap rather than a slope. */
export function pathOf(points: readonly (readonly [number, number] | null)[]): string {
  let path = "";
  let isOpen = false;
  for (const point of points) {
    if (point !== null) path += `${isOpen ? "L" : "M"}${px(point[0])} ${px(point[1])}${isOpen ? "" : "h0.1"}`;
    isOpen = point !== null;
  }
  return path;
}

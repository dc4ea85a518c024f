import type { ReportOperation, RunReport } from "./run-report.js";
import { LEFT, WIDTH, RIGHT, picture, px } from "./svg.js";
import type { TimeAxis } from "./svg.js";

const HEIGHT = 150;
const BUCKETS = 140;

interface Bucket {
  readonly middle: number;
  /** The sorted latencies, in milliseconds, of the operations that were answered in this bucket. */
  readonly latencies: readonly number[];
  readonly errors: number;
}

/** Draws the median, p99 and maximum latency over time, on a logarithmic scale. */
export function drawLatency(report: RunReport, axis: TimeAxis): string {
  const buckets = bucketsOf(report.history, axis);
  const all = buckets.flatMap(({ latencies }) => latencies);
  const top = 10 ** Math.ceil(Math.log10(Math.max(...maxima(all), 1)) + 1e-9);
  const low = 0.1;
  const y = (ms: number): number => {
    const share = Math.log10(Math.max(ms, low) / low) / Math.log10(top / low);
    return HEIGHT - share * (HEIGHT - 8);
  };
  const grid: string[] = [];
  for (let ms = low; ms <= top; ms *= 10)
    grid.push(scaleLine(y(ms), ms >= 1000 ? `${ms / 1000} s` : `${Number(ms.toFixed(1))} ms`));
  const lines = [
    ["p50", 0.5],
    ["p99", 0.99],
    ["longest", 1],
  ] as const;
  const drawn = lines.map(([name, share]) => {
    const points = buckets.map(({ latencies, middle }) =>
      latencies.length === 0 ? null : ([axis.x(middle), y(quantile(latencies, share))] as const),
    );
    return `<path class="line ${name}" d="${pathOf(points)}"/>`;
  });
  return picture({ axis, faults: report.faults, height: HEIGHT }, grid.join("") + drawn.join(""));
}

/** Draws the rates of answered operations and of all others over time. */
export function drawThroughput(report: RunReport, axis: TimeAxis): string {
  const buckets = bucketsOf(report.history, axis);
  const seconds = (axis.to - axis.from) / BUCKETS / 1000;
  const loaded = buckets.filter(({ middle }) => middle <= (report.loadEnd ?? Infinity));
  const rates = loaded.map(({ latencies, middle, errors }) => ({
    middle,
    answered: latencies.length / seconds,
    errors: errors / seconds,
  }));
  const top = niceTop(Math.max(...rates.map(({ answered, errors }) => Math.max(answered, errors)), 1));
  const y = (rate: number): number => HEIGHT - (rate / top) * (HEIGHT - 8);
  const grid = [0, 0.25, 0.5, 0.75, 1].map((share) =>
    scaleLine(y(top * share), String(Math.round(top * share))),
  );
  const line = (name: "answered" | "errors"): string =>
    `<path class="line ${name}" d="${pathOf(rates.map((rate) => [axis.x(rate.middle), y(rate[name])] as const))}"/>`;
  return picture(
    { axis, faults: report.faults, height: HEIGHT },
    grid.join("") + line("answered") + line("errors"),
  );
}

function bucketsOf(history: readonly ReportOperation[], axis: TimeAxis): Bucket[] {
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

/** Returns the maximum in an array of at most one element. `Math.max(...numbers)` could overflow the stack. */
function maxima(numbers: readonly number[]): number[] {
  let most: number | null = null;
  for (const number of numbers) if (most === null || number > most) most = number;
  return most === null ? [] : [most];
}

/** `sorted` must be ascending and non-empty. */
export function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.max(Math.ceil(share * sorted.length) - 1, 0)] as number;
}

function niceTop(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 4, 5, 10].find((factor) => factor * power >= value) ?? 10) * power;
}

function scaleLine(y: number, text: string): string {
  return `<line class="grid" x1="${LEFT}" y1="${px(y)}" x2="${WIDTH - RIGHT}" y2="${px(y)}"/><text class="tick" x="58" y="${px(y + 4)}" text-anchor="end">${text}</text>`;
}

/** Breaks the line where there is no data, so that a stall appears as a gap rather than a slope. */
function pathOf(points: readonly (readonly [number, number] | null)[]): string {
  let path = "";
  let isOpen = false;
  for (const point of points) {
    if (point !== null) path += `${isOpen ? "L" : "M"}${px(point[0])} ${px(point[1])}${isOpen ? "" : "h0.1"}`;
    isOpen = point !== null;
  }
  return path;
}

import { BUCKETS, HEIGHT, bucketsOf, pathOf, picture, scaleLine } from "@raftkv/chaos";
import type { TimeAxis } from "@raftkv/chaos";
import type { RunReport } from "./run-report.js";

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

function niceTop(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 4, 5, 10].find((factor) => factor * power >= value) ?? 10) * power;
}

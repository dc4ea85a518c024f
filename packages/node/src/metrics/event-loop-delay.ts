import { createHistogram, performance } from "node:perf_hooks";
import { setImmediate, setTimeout } from "@raftkv/base/timers";
import type { Gauge, Registry } from "prom-client";
import { nextMultiple } from "../scheduling/periodic.js";

/** This is prom-client's interval. Its figures include the interval, so these do too. */
const BUSY_SAMPLE_MS = 10;
/** A hundred samples a second would cost an idle node half as much again as all its own work. */
const IDLE_SAMPLE_MS = 1_000;
/** A process is busy if its event loop works for this part of the time. */
const BUSY_UTILIZATION = 0.1;

/** Fills prom-client's gauges of the event loop's delay from samples that are rare while the process is idle. */
export function sampleEventLoopDelay(registry: Registry): void {
  const gauge = (name: string) =>
    registry.getSingleMetric(`nodejs_eventloop_lag_${name}seconds`) as Gauge | undefined;
  // prom-client sets all these gauges in the `collect` of the first, which its types do not list.
  const first: (Gauge & { collect?: () => void }) | undefined = gauge("");
  if (first === undefined) return;
  // Each figure is a walk over all buckets, of which the default precision would have ten times as many.
  const nanoseconds = createHistogram({ lowest: 10_000, figures: 2 });
  const record = (lateMs: number): void =>
    nanoseconds.record(Math.round((BUSY_SAMPLE_MS + Math.max(0, lateMs)) * 1e6));

  let judged = performance.eventLoopUtilization();
  let intervalMs = IDLE_SAMPLE_MS;
  const sampleLater = (): void => {
    // An idle node takes its sample when it wakes up for its periodic tasks.
    const nowMs = performance.now();
    const waitMs =
      intervalMs === BUSY_SAMPLE_MS ? intervalMs : Math.ceil(nextMultiple(nowMs + 1, intervalMs) - nowMs);
    const dueMs = nowMs + waitMs;
    setTimeout(() => {
      record(performance.now() - dueMs);
      const { active, idle, utilization } = performance.eventLoopUtilization(judged);
      if (active + idle >= IDLE_SAMPLE_MS / 2) {
        judged = performance.eventLoopUtilization();
        intervalMs = utilization < BUSY_UTILIZATION ? IDLE_SAMPLE_MS : BUSY_SAMPLE_MS;
      }
      sampleLater();
    }, waitMs).unref();
  };
  sampleLater();

  first.collect = () => {
    const fromMs = performance.now();
    setImmediate(() => first.set((performance.now() - fromMs) / 1000));
    if (nanoseconds.count === 0) record(0);
    for (const name of ["min", "max", "mean", "stddev"] as const)
      gauge(`${name}_`)?.set(nanoseconds[name] / 1e9);
    for (const percent of [50, 90, 99]) gauge(`p${percent}_`)?.set(nanoseconds.percentile(percent) / 1e9);
    nanoseconds.reset();
  };
}

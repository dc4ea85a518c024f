import type { Registry } from "prom-client";
import type { LeaderCalendar } from "../group/time/leader-calendar.js";
import { gauge } from "./read-metric.js";

export function registerTimeMetrics(registry: Registry, time: () => LeaderCalendar | null): void {
  gauge(registry, "raftkv_clock_alarm", "1 on a leader that finds a member's wall clock wrong", () =>
    (time()?.alarm ?? null) === null ? 0 : 1,
  );
  gauge(registry, "raftkv_expiry_held", "1 while expiry and trimming are suspended after a restore", () =>
    time()?.isHeld === true ? 1 : 0,
  );
}

import { Counter } from "prom-client";
import type { Registry } from "prom-client";
import type { Guest } from "../door/guest.js";

/** The guest counts by itself, and is asked when the metrics are. */
export function registerGuestCalls(registry: Registry, guest: () => Guest | undefined): void {
  registry.registerMetric(
    new Counter({
      name: "raftkv_etcd_calls_total",
      help: "Calls of etcd's API that have ended, by gRPC or as JSON, by method and status",
      labelNames: ["method", "code"],
      registers: [],
      collect() {
        this.reset();
        for (const { code, count, method } of guest()?.callCounts() ?? []) this.inc({ method, code }, count);
      },
    }),
  );
}

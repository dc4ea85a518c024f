import { Counter } from "prom-client";
import type { Registry } from "prom-client";
import type { CombinedHandler } from "../net/protocol-handler.js";

export function registerProtocolCalls(registry: Registry, protocols: () => CombinedHandler): void {
  registry.registerMetric(
    new Counter({
      name: "raftkv_etcd_calls_total",
      help: "Finished gRPC and JSON calls of etcd's API, by method and status",
      labelNames: ["method", "code"],
      registers: [],
      collect() {
        this.reset();
        for (const { code, count, method } of protocols().callCounts()) this.inc({ method, code }, count);
      },
    }),
  );
}

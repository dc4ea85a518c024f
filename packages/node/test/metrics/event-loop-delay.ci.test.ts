import { until } from "@raftkv/kit";
import { expect } from "chai";
import { Registry, collectDefaultMetrics } from "prom-client";
import { sampleEventLoopDelay } from "../../dist/metrics/event-loop-delay.js";

describe("the metric of the event loop's delay", () => {
  it("shows a blocked event loop, although an idle one is sampled rarely", async () => {
    const registry = new Registry();
    collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: 86_400_000 });
    sampleEventLoopDelay(registry);
    const p99 = async () =>
      Number(/^nodejs_eventloop_lag_p99_seconds (\S+)/m.exec(await registry.metrics())?.[1]);
    expect(await p99()).to.be.closeTo(0.01, 0.001);
    await until("the delay shows", async () => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
      return (await p99()) > 0.1;
    });
  });
});

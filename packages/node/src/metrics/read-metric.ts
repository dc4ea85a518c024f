// Registers Prometheus metrics whose values are obtained from a `read` function at each scrape.
import { Counter, Gauge } from "prom-client";
import type { Registry } from "prom-client";

export function gauge(
  registry: Registry,
  name: string,
  help: string,
  read: () => number | Promise<number>,
): void {
  const metric = new Gauge({
    name,
    help,
    registers: [],
    async collect() {
      this.set(await read());
    },
  });
  registry.registerMetric(metric);
}

export function counter(registry: Registry, name: string, help: string, read: () => number): void {
  counters(registry, name, help, [], () => [[{}, read()]]);
}

export function counters(
  registry: Registry,
  name: string,
  help: string,
  labelNames: readonly string[],
  read: () => readonly (readonly [labels: Record<string, string>, count: number])[],
): void {
  const metric = new Counter({
    name,
    help,
    labelNames,
    registers: [],
    collect() {
      this.reset();
      for (const [labels, count] of read()) this.inc(labels, count);
    },
  });
  registry.registerMetric(metric);
}

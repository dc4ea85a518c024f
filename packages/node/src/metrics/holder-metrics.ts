import { Gauge } from "prom-client";
import type { Registry } from "prom-client";

/** Only the largest holders of each kind get a series, which bounds the number of labels. */
const HOLDERS_MAX = 10;
const HELD_TYPE = "# TYPE raftkv_held gauge\n";

export interface HolderFigures {
  limits(): readonly { readonly kind: string; readonly used: number; readonly limit: number }[];
  largest(count: number): readonly {
    readonly kind: string;
    readonly rank: number;
    readonly holder: string;
    readonly held: number;
  }[];
}

/** The registry calls each holder by its rank, because its metrics may be open to anybody (A10). */
export function registerHolderMetrics(registry: Registry, figures: HolderFigures): void {
  const ratio = new Gauge({
    name: "raftkv_limit_used_ratio",
    help: "The used part of each limit that all clients share",
    labelNames: ["kind"],
    registers: [],
    collect() {
      this.reset();
      for (const { kind, limit, used } of figures.limits()) if (limit > 0) this.set({ kind }, used / limit);
    },
  });
  const holdings = new Gauge({
    name: "raftkv_held",
    help: "What the ten largest holders of each kind hold",
    labelNames: ["kind", "holder"],
    registers: [],
    collect() {
      this.reset();
      for (const { held, kind, rank } of figures.largest(HOLDERS_MAX))
        this.set({ kind, holder: `#${rank}` }, held);
    },
  });
  registry.registerMetric(ratio);
  registry.registerMetric(holdings);
}

/** Returns the text of the metrics with the holders' names in place of their ranks. */
export function withHolderNames(text: string, node: string, figures: HolderFigures): string {
  const quoted = (label: string): string => `"${label.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;
  const lines = figures
    .largest(HOLDERS_MAX)
    .map(
      ({ held, holder, kind }) =>
        `raftkv_held{kind="${kind}",holder=${quoted(holder)},node=${quoted(node)}} ${held}\n`,
    );
  return text.replace(/^raftkv_held\{.*\n/gm, "").replace(HELD_TYPE, () => HELD_TYPE + lines.join(""));
}

import type { Registry } from "prom-client";
import { registerFamily } from "../base/metric-family.js";
import { quotedLabel } from "./exposition.js";

/** Only the largest holders of each kind get a series, which bounds the number of labels. */
const HOLDERS_MAX = 10;
const RANKED = [
  { figure: "largest", name: "raftkv_held", help: "What the ten largest holders of each kind hold" },
  {
    figure: "fullest",
    name: "raftkv_quota_used_ratio",
    help: "The used part of the ten fullest quotas of each kind",
  },
] as const;

export interface HolderFigures {
  limits(): readonly { readonly kind: string; readonly used: number; readonly limit: number }[];
  largest(count: number): readonly Ranked[];
  fullest(count: number): readonly Ranked[];
}

interface Ranked {
  readonly kind: string;
  readonly rank: number;
  readonly holder: string;
  readonly held: number;
}

/** The registry calls each holder by its rank, because its metrics may be open to anybody (A10). */
export function registerHolderMetrics(registry: Registry, figures: HolderFigures): void {
  const ratio = {
    name: "raftkv_limit_used_ratio",
    help: "The used part of each limit that all clients share",
    labelNames: ["kind"],
  };
  registerFamily(registry, { ...ratio, type: "gauge" }, () =>
    figures
      .limits()
      .flatMap(({ kind, limit, used }) => (limit > 0 ? { labels: { kind }, value: used / limit } : [])),
  );
  for (const { figure, help, name } of RANKED)
    registerFamily(registry, { name, help, labelNames: ["kind", "holder"], type: "gauge" }, () =>
      figures[figure](HOLDERS_MAX).map(({ held, kind, rank }) => ({
        labels: { kind, holder: `#${rank}` },
        value: held,
      })),
    );
}

/** Returns the text of the metrics with the holders' names in place of their ranks. */
export function withHolderNames(text: string, node: string, figures: HolderFigures): string {
  return RANKED.reduce((named, { figure, name }) => {
    const type = `# TYPE ${name} gauge\n`;
    const lines = figures[figure](HOLDERS_MAX).map(
      ({ held, holder, kind }) =>
        `${name}{kind="${kind}",holder=${quotedLabel(holder)},node=${quotedLabel(node)}} ${held}\n`,
    );
    return named.replace(new RegExp(`^${name}\\{.*\n`, "gm"), "").replace(type, () => type + lines.join(""));
  }, text);
}

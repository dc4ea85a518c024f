type Labels = Readonly<Record<string, string>>;

interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

/** A cumulative histogram: `counts[i]` observations took at most `bounds[i]` seconds. */
export interface Buckets {
  readonly bounds: readonly number[];
  readonly counts: readonly number[];
}

const LINE = /^(?<name>[a-zA-Z_:][\w:]*)(?:\{(?<labels>.*)\})? (?<value>\S+)$/;
const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/g;

/** A minimal parser for the Prometheus text that `/metrics` returns. */
export class MetricsText {
  readonly #samples = new Map<string, Sample[]>();

  constructor(text: string) {
    for (const line of text.split("\n")) {
      const { labels = "", name, value } = LINE.exec(line)?.groups ?? {};
      if (name === undefined || value === undefined) continue;
      const labelPairs = [...labels.matchAll(LABEL)].map(([, key = "", label = ""]) => [key, label] as const);
      const samples = this.#samples.get(name) ?? [];
      samples.push({
        labels: Object.fromEntries(labelPairs),
        value: value === "+Inf" ? Infinity : Number(value),
      });
      this.#samples.set(name, samples);
    }
  }

  value(name: string): number | null {
    return this.#samples.get(name)?.[0]?.value ?? null;
  }

  /** Sums the samples whose `label` has one of the `values`, or all samples if `values` is empty. */
  sum(name: string, label = "", values: readonly string[] = []): number {
    const wanted = (this.#samples.get(name) ?? []).filter(
      ({ labels }) => values.length === 0 || values.includes(labels[label] ?? ""),
    );
    return wanted.reduce((total, { value }) => total + value, 0);
  }

  byLabel(name: string, label: string): ReadonlyMap<string, number> {
    return new Map((this.#samples.get(name) ?? []).map(({ labels, value }) => [labels[label] ?? "", value]));
  }

  buckets(name: string): Buckets {
    const samples = (this.#samples.get(`${name}_bucket`) ?? []).map(({ labels, value }) => ({
      bound: labels["le"] === "+Inf" ? Infinity : Number(labels["le"]),
      value,
    }));
    samples.sort((a, b) => a.bound - b.bound);
    return { bounds: samples.map(({ bound }) => bound), counts: samples.map(({ value }) => value) };
  }
}

export function bucketsBetween(before: Buckets, now: Buckets): Buckets {
  return { bounds: now.bounds, counts: now.counts.map((count, at) => count - (before.counts[at] ?? 0)) };
}

export function bucketsTogether(all: readonly Buckets[]): Buckets {
  const bounds = all.find((buckets) => buckets.bounds.length > 0)?.bounds ?? [];
  return {
    bounds,
    counts: bounds.map((_, at) => all.reduce((total, { counts }) => total + (counts[at] ?? 0), 0)),
  };
}

/** Returns an interpolated quantile in seconds, capped at the last finite bound, or null for an empty histogram. */
export function quantile({ bounds, counts }: Buckets, share: number): number | null {
  const total = counts.at(-1) ?? 0;
  if (total <= 0) return null;
  const wanted = share * total;
  const at = counts.findIndex((count) => count >= wanted);
  const upper = bounds[at] ?? 0;
  const lower = bounds[at - 1] ?? 0;
  if (upper === Infinity) return lower;
  const below = counts[at - 1] ?? 0;
  const inside = (counts[at] ?? 0) - below;
  return inside === 0 ? upper : lower + ((upper - lower) * (wanted - below)) / inside;
}

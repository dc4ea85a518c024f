import type { SideName } from "../sides/side.js";
import { spread, times } from "./format.js";
import type { Origin } from "./results.js";
import { median } from "./summary.js";
import type { Table } from "./tables.js";

/** The figures of the light loads, with the titles of their rows. CPU time is that of all three nodes together. */
const TITLES = {
  kubernetesCpu: "Kubernetes: CPU, s",
  kubernetesCreate: "Kubernetes: create 1,000 ConfigMaps, s",
  kubernetesMemory: "Kubernetes: largest node, MiB",
  warmCpu: "Kubernetes, fifth run: CPU, s",
  warmCreate: "Kubernetes, fifth run: create 1,000 ConfigMaps, s",
  idleCpu: "idle for 30 s: CPU, s",
  idleMemory: "idle: largest node, MiB",
  idleMapped: "idle: its mapped files, MiB",
  mixedCpu: "mixed for 10 s: CPU, s",
  mixedP99: "mixed: p99, ms",
  mixedMemory: "mixed: largest node, MiB",
  commandMs: "`etcdctl get` or `raftkv kv get`, ms",
  bareMs: "bare `node -e 0`, ms",
  start: "start a cluster, s",
} as const;

type Figure = keyof typeof TITLES;
export type Figures = { readonly [name in Figure]?: number };

/** The figures of one load on one fresh cluster. */
export interface Sample {
  /** An index into `contestants`. */
  readonly contestant: number;
  readonly round: number;
  readonly figures: Figures;
}

/** The contents of `light.json`. */
export interface LightResults extends Origin {
  readonly rounds: number;
  readonly quick: boolean;
  /** The version of kube-apiserver, or null if that load did not run. */
  readonly kubernetes: string | null;
  readonly contestants: readonly { readonly name: SideName; readonly title: string }[];
  readonly samples: readonly Sample[];
  readonly failures: readonly string[];
}

/** Each build of raftkv gets a column of ratios: to etcd, or for the command to a bare start of the same Node.js. */
export function lightTable({ contestants, quick, samples }: LightResults): Table {
  const etcd = contestants.findIndex(({ name }) => name === "etcd");
  const valuesOf = (contestant: number, figure: Figure): number[] =>
    samples.flatMap((sample) => (sample.contestant === contestant ? (sample.figures[figure] ?? []) : []));
  const cellsOf = (contestant: number, figure: Figure): string[] => {
    const values = valuesOf(contestant, figure);
    if (contestant === etcd) return [spread(values)];
    const isCommand = figure === "commandMs";
    const base = median(isCommand ? valuesOf(contestant, "bareMs") : valuesOf(etcd, figure));
    const hasRatio = values.length > 0 && base > 0;
    return [spread(values), hasRatio ? `${times(median(values) / base)}${isCommand ? " bare" : ""}` : ""];
  };
  const measured = (Object.keys(TITLES) as Figure[]).filter((figure) =>
    samples.some(({ figures }) => figure in figures),
  );
  return {
    title: `Light loads, lower is better: median (range)${quick ? ". --quick ran smaller loads than the rows say" : ""}`,
    head: ["load", ...contestants.flatMap(({ title }, at) => (at === etcd ? [title] : [title, "ratio"]))],
    rows: measured.map((figure) => [TITLES[figure], ...contestants.flatMap((_, at) => cellsOf(at, figure))]),
  };
}

// The generated section of README.md.
import type { SideName } from "../sides/side.js";
import type { PageResults } from "./page.js";
import type { Results } from "./results.js";
import { CHART_TITLE, CONNECTIONS, chartedRows, sizeOf } from "./sizes-chart.js";
import { median, ratioTo, rowsOf } from "./summary.js";
import type { Row } from "./summary.js";

const WORDS = new Intl.ListFormat("en-GB");
/** The README's words for the workloads that are not named by their size. */
const LOADS: Readonly<Record<string, string>> = {
  "put-1": "lone puts",
  "put-256": "puts of 256 clients",
  "get-1": "lone gets",
  "get-64": "small gets",
  "get-4k": "gets of 4 KiB",
  "get-16k": "gets of 16 KiB",
  "get-256k": "gets of 256 KiB",
  "range-100": "short ranges",
  "range-16k": "large ranges",
  watch: "1,000 watches",
};

/** Returns null unless the sizes and the other heavy loads have results. */
export function readmeSection(results: PageResults, chart: string): string | null {
  const { heavy, sizes } = results;
  if (sizes === null || heavy === null) return null;
  const slower = lostLoads([sizes, heavy], "raftkv");
  const throughApi = lostLoads([sizes, heavy], "grpc").filter((load) => !slower.includes(load));
  const sentences = [
    putsSentence(sizes),
    sentence("etcd is faster at", [...slower, ...lostTimes(results)]),
    sentence("When both are called through etcd's API, it also wins at", throughApi),
    sentence("Under light loads, etcd needs less", lostCosts(results)),
  ];
  return `![${CHART_TITLE}](${chart})\n\n${sentences.join("").trimEnd()}`;
}

function sentence(start: string, items: readonly string[]): string {
  return items.length === 0 ? "" : `${start} ${WORDS.format(items)}. `;
}

/** A ratio is named only if all its rounds lie on one side of 1. */
function putsSentence(sizes: Results): string {
  const clear: string[] = [];
  const even: string[] = [];
  for (const row of chartedRows(sizes)) {
    const ratio = ratioTo(sizes, row.workload.name, "etcd");
    if (ratio === null) continue;
    if (ratio.lowest <= 1 && ratio.highest >= 1) even.push(sizeOf(row));
    else
      clear.push(
        `${ratio.ofMedians.toFixed(ratio.ofMedians < 1.1 ? 2 : 1)} times${clear.length === 0 ? " etcd's puts" : ""} at ${sizeOf(row)}`,
      );
  }
  const setting = `With three nodes of each on ${sizes.machine.cores} cores, ${CONNECTIONS} connections and values that do not compress`;
  return `${sentence(`${setting}, raftkv's client reaches`, clear)}${sentence("Either can be ahead at", even)}`;
}

/** Names the loads in which etcd's median is higher than the side's, with any number of connections. */
function lostLoads(runs: readonly Results[], side: SideName): string[] {
  const wordsOf = (row: Row): string =>
    LOADS[row.workload.name] ??
    (row.workload.name.includes("@") ? `puts of ${sizeOf(row)}` : row.workload.title);
  const lost = runs.flatMap((results) => {
    const rows = rowsOf(results);
    const isLost = ({ workload }: Row): boolean =>
      (ratioTo(results, workload.name, "etcd", side)?.ofMedians ?? 1) < 1;
    return rows.filter(isLost).map((row) => {
      const isAlways = rows.every((other) => wordsOf(other) !== wordsOf(row) || isLost(other));
      return `${isAlways ? "" : "some "}${wordsOf(row)}`;
    });
  });
  return [...new Set(lost)];
}

interface Sample<F extends string> {
  readonly figures: Readonly<Partial<Record<F, number | null>>>;
}

/** Names the figures whose median is lower for etcd. */
function lowerForEtcd<F extends string, S extends Sample<F>>(
  samples: readonly S[],
  isEtcd: (sample: S) => boolean,
  words: Readonly<Record<F, string>>,
): string[] {
  const medianOf = (figure: F, ofEtcd: boolean): number =>
    median(samples.flatMap((sample) => (isEtcd(sample) === ofEtcd ? (sample.figures[figure] ?? []) : [])));
  const isLower = (figure: F): boolean =>
    medianOf(figure, true) > 0 && medianOf(figure, true) < medianOf(figure, false);
  return (Object.keys(words) as F[]).filter(isLower).map((figure) => words[figure]);
}

function lostTimes({ distance, failover, large, light }: PageResults): string[] {
  const trials = (failover?.trials ?? []).map((trial) => ({
    ...trial,
    figures: { gap: trial.outage.gapMicros },
  }));
  const far = distance?.samples ?? [];
  const lost = [
    ...lowerForEtcd(trials, ({ side }) => side === "etcd", { gap: "failover" }),
    ...[...new Set(far.map(({ roundTripMs }) => roundTripMs))].flatMap((ms) =>
      lowerForEtcd(
        far.filter(({ roundTripMs }) => roundTripMs === ms),
        ({ side }) => side === "etcd",
        {
          put: "some requests over distant links",
          get: "some requests over distant links",
          followerGet: "some requests over distant links",
          catchUp: "catching up",
        },
      ),
    ),
    ...lowerForEtcd(large?.samples ?? [], ({ title }) => title.startsWith("etcd"), {
      replace: "replacing a member",
      save: "saving a snapshot",
      restart: "restarting",
    }),
    ...lowerForEtcd(
      light?.samples ?? [],
      ({ contestant }) => light?.contestants[contestant]?.name === "etcd",
      {
        kubernetesCreate: "serving Kubernetes",
        start: "starting",
      },
    ),
  ];
  return [...new Set(lost)];
}

function lostCosts({ light }: PageResults): string[] {
  const words = {
    kubernetesMemory: "memory",
    idleMemory: "memory",
    kubernetesCpu: "CPU time",
    idleCpu: "CPU time",
  };
  return [
    ...new Set(
      lowerForEtcd(
        light?.samples ?? [],
        ({ contestant }) => light?.contestants[contestant]?.name === "etcd",
        words,
      ),
    ),
  ];
}

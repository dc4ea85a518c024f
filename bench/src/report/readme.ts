// The generated section of README.md.
import type { SideName } from "../sides/side.js";
import type { PageResults } from "./page.js";
import type { Results } from "./results.js";
import { CHART_TITLE, CONNECTIONS, chartedRows, sizeOf } from "./sizes-chart.js";
import { median, ratioTo, rowsOf } from "./summary.js";
import type { Ratio, Row } from "./summary.js";

const EITHER = new Intl.ListFormat("en-GB", { type: "disjunction" });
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
    sentence("Against raftkv's etcd API, it also wins at", throughApi),
    sentence("etcd needs less", lostCosts(results)),
  ];
  return `![${CHART_TITLE}](${chart})\n\n${sentences.join("").trimEnd()}`;
}

function sentence(start: string, items: readonly string[]): string {
  return items.length === 0 ? "" : `${start} ${WORDS.format(items)}. `;
}

function canReverse({ highest, lowest }: Ratio): boolean {
  return lowest <= 1 && highest >= 1;
}

/** A ratio is named only if all its rounds lie on one side of 1. */
function putsSentence(sizes: Results): string {
  const clear: string[] = [];
  const even: string[] = [];
  for (const row of chartedRows(sizes)) {
    const ratio = ratioTo(sizes, row.workload.name, "etcd");
    if (ratio === null) continue;
    if (canReverse(ratio)) even.push(sizeOf(row));
    else
      clear.push(
        `${ratio.ofMedians.toFixed(ratio.ofMedians < 1.1 ? 2 : 1)} times${clear.length === 0 ? " etcd's puts" : ""} at ${sizeOf(row)}`,
      );
  }
  const setting = `In bursts of ${sizes.settings["seconds"]} s, with three nodes on ${sizes.machine.cores} cores, ${CONNECTIONS} connections and random values`;
  return `${sentence(`${setting}, raftkv's client reaches`, clear)}${sentence("Either can be ahead at", even)}`;
}

/** Names the loads in which etcd's median is higher than the side's, except those that `putsSentence` calls even. */
function lostLoads(runs: readonly Results[], side: SideName): string[] {
  const wordsOf = (row: Row): string =>
    LOADS[row.workload.name] ??
    (row.workload.name.includes("@") ? `puts of ${sizeOf(row)}` : row.workload.title);
  const connectionsOf = ({ workload }: Row): string => workload.name.split("@")[1] ?? "";
  const lost = runs.flatMap((results) => {
    const rows = rowsOf(results);
    const isLost = (row: Row): boolean => {
      const ratio = ratioTo(results, row.workload.name, "etcd", side);
      const isHeadline = side === "raftkv" && connectionsOf(row) === String(CONNECTIONS);
      return ratio !== null && ratio.ofMedians < 1 && !(isHeadline && canReverse(ratio));
    };
    return rows.filter(isLost).map((row) => {
      const alike = rows.filter((other) => wordsOf(other) === wordsOf(row));
      if (alike.every(isLost)) return wordsOf(row);
      if (side !== "raftkv") return `some ${wordsOf(row)}`;
      const counts = EITHER.format(alike.filter(isLost).map(connectionsOf));
      return `${wordsOf(row)} on ${counts} connection${counts === "1" ? "" : "s"}`;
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

/** Each round trip is compared by itself. */
function lostAtDistance({ distance }: PageResults, words: Readonly<Record<string, string>>): string[] {
  const far = distance?.samples ?? [];
  return [...new Set(far.map(({ roundTripMs }) => roundTripMs))].flatMap((ms) =>
    lowerForEtcd(
      far.filter(({ roundTripMs }) => roundTripMs === ms),
      ({ side }) => side === "etcd",
      words,
    ),
  );
}

function lostWhenLarge({ large }: PageResults, words: Readonly<Record<string, string>>): string[] {
  return lowerForEtcd(large?.samples ?? [], ({ title }) => title.startsWith("etcd"), words);
}

function lostWhenLight({ light }: PageResults, words: Readonly<Record<string, string>>): string[] {
  return lowerForEtcd(
    light?.samples ?? [],
    ({ contestant }) => light?.contestants[contestant]?.name === "etcd",
    words,
  );
}

function lostTimes(results: PageResults): string[] {
  const trials = (results.failover?.trials ?? []).map(({ harm, outage, side }) => ({
    side,
    figures: { [harm]: outage.gapMicros },
  }));
  const harms = lowerForEtcd(trials, ({ side }) => side === "etcd", {
    kill: "kill",
    stop: "freeze",
    end: "clean stop",
  });
  const far = "some distant requests";
  const lost = [
    ...(harms.length === 0 ? [] : [`failover after a ${EITHER.format(harms)}`]),
    ...lostAtDistance(results, { put: far, get: far, followerGet: far, catchUp: "catching up" }),
    ...lostWhenLarge(results, {
      replace: "replacing a member",
      save: "saving a snapshot",
      restart: "restarting",
    }),
    ...lostWhenLight(results, { kubernetesCreate: "serving Kubernetes", start: "starting" }),
  ];
  return [...new Set(lost)];
}

function lostCosts(results: PageResults): string[] {
  const costs = {
    memory: [
      ...lostWhenLight(results, { idleMemory: "idle", kubernetesMemory: "Kubernetes" }),
      ...lostWhenLarge(results, { memory: "large data", peak: "large data" }),
    ],
    "CPU time": [
      ...lostWhenLight(results, { idleCpu: "idle", kubernetesCpu: "Kubernetes" }),
      ...lostAtDistance(results, { catchUpCpu: "catching up" }),
    ],
  };
  return Object.entries(costs).flatMap(([cost, where]) =>
    where.length === 0 ? [] : [`${cost} (${[...new Set(where)].join(", ")})`],
  );
}

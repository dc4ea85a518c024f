// The generated section of README.md.
import { UsageError } from "@raftkv/kit";
import type { SideName } from "../sides/side.js";
import type { Call } from "./calls-table.js";
import { EQUAL_TIMEOUT_MS } from "./failover-table.js";
import type { Harm } from "./failover-table.js";
import type { Figures } from "./light-table.js";
import type { PageResults } from "./page.js";
import { markdownTable } from "./plain.js";
import type { Measurement, Results } from "./results.js";
import type { Run } from "./returning-table.js";
import { median, percentile } from "./summary.js";
import { CONNECTION_COUNTS } from "./sustained-table.js";
import type { Load } from "./sustained-table.js";
import { CHART_TITLE } from "./timeline-chart.js";

type IsSide = (side: SideName | undefined) => boolean;

/** A row of the table. `values` returns one store's samples, whose median is shown. */
export interface Headline {
  readonly title: string;
  readonly unit: string;
  readonly better: "higher" | "lower";
  readonly values: (isSide: IsSide) => readonly number[] | undefined;
  /** The part of a size that is mapped files. */
  readonly mapped?: Headline["values"];
}

/** Returns a row that gives each store its rates with the number of connections that suits it better. */
export function rateRow(
  title: string,
  measured: (isSide: IsSide, connections: number) => readonly Pick<Measurement, "perSecond">[],
): Headline {
  const values: Headline["values"] = (isSide) =>
    CONNECTION_COUNTS.map((connections) => {
      const rates = measured(isSide, connections).map(({ perSecond }) => perSecond);
      if (rates.length === 0)
        throw new UsageError(`the results lack "${title}" with ${connections} connections`);
      return rates;
    }).sort((one, other) => median(other) - median(one))[0];
  return { title, unit: "/s", better: "higher", values };
}

function headlines(results: PageResults): Headline[] {
  const { calls, failover, heavy, large, light, returning, sizes, sustained } = results;
  const floods = (load: Load, isSide: IsSide, count: number): Measurement[] =>
    sustained?.measurements.filter(
      ({ connections, side, workload }) => workload === load && connections === count && isSide(side),
    ) ?? [];
  const sustainedRate = (title: string, load: Load): Headline =>
    rateRow(title, (isSide, count) => floods(load, isSide, count));
  const cost = (title: string, unit: string, values: Headline["values"]): Headline => ({
    title,
    unit,
    better: "lower",
    values,
  });
  // Our own client is left out, so that one client loads both stores.
  const byTurns = (run: Results | null, name: string, isSide: IsSide): Measurement[] =>
    run?.measurements.filter(
      ({ side, workload }) => workload === name && side !== "raftkv" && isSide(side),
    ) ?? [];
  const firstWriteAfter = (title: string, wanted: Harm): Headline =>
    cost(title, " ms", (isSide) =>
      failover?.trials.flatMap(({ electionTimeoutMs, harm, outage, side }) =>
        harm === wanted && electionTimeoutMs === EQUAL_TIMEOUT_MS && isSide(side)
          ? outage.firstAckMicros / 1_000
          : [],
      ),
    );
  const returns = (scene: Run["scene"], isSide: IsSide): Run[] =>
    returning?.runs.filter((run) => run.scene === scene && isSide(run.side)) ?? [];
  const lightFigures =
    (figure: keyof Figures): Headline["values"] =>
    (isSide) =>
      light?.samples.flatMap(({ contestant, figures }) =>
        isSide(light.contestants[contestant]?.name) ? (figures[figure] ?? []) : [],
      );
  const call = (title: string, name: Call): Headline =>
    cost(title, " ms", (isSide) =>
      calls?.samples.flatMap(({ figures, side }) =>
        side !== "before" && isSide(side === "peer" ? "etcd" : side) ? (figures[name] ?? []) : [],
      ),
    );
  // Memory grows during a flood, so each store counts with the number of connections at which it was larger.
  const floodMebibytes =
    (part: "peakResidentBytes" | "mappedBytes"): Headline["values"] =>
    (isSide) => {
      const sizeOf = (rounds: Measurement[]): number =>
        median(rounds.map(({ servers }) => servers.peakResidentBytes));
      const [larger] = CONNECTION_COUNTS.map((count) => floods("small", isSide, count)).sort(
        (one, other) => sizeOf(other) - sizeOf(one),
      );
      return larger?.map(({ servers }) => servers[part] / 1024 ** 2);
    };
  return [
    sustainedRate("puts of 256 bytes", "small"),
    sustainedRate("puts of 16 KiB", "large"),
    sustainedRate("the same, without compaction", "uncompacted"),
    sustainedRate("linearizable gets", "gets"),
    rateRow("ranges of 100 keys", (isSide, count) => byTurns(sizes, `range-100@${count}`, isSide)),
    // The stores are close here, so only rounds by turns can tell them apart.
    cost("a lone put", " ms", (isSide) =>
      byTurns(heavy, "put-1", isSide).map((one) => percentile(one, 50) / 1_000),
    ),
    call("a watch resumes after 100,000 missed events", "replay"),
    call("a put, and a count of 100,000 keys", "count"),
    firstWriteAfter("writes resume after a killed leader", "kill"),
    firstWriteAfter("writes resume after a frozen leader, as on a dead machine", "stop"),
    cost("replacing a member with a million keys", " s", (isSide) =>
      large?.samples.flatMap(({ figures, keys, title }) =>
        keys === 1_000_000 && isSide(title.startsWith("etcd") ? "etcd" : "raftkv")
          ? (figures.replace ?? [])
          : [],
      ),
    ),
    cost("a returned member catches up on 90 MB", " s", (isSide) =>
      returns("small", isSide).flatMap((run) => run.caughtUpSeconds ?? []),
    ),
    cost("writes resume, if the majority needs that member", " ms", (isSide) =>
      returns("majority", isSide).map((run) => run.pauseMs),
    ),
    call("taking and releasing a free lock", "lock"),
    call("connect, put and close", "connect"),
    call("saving a snapshot of 100,000 keys", "save"),
    cost("a get from the command line", " ms", lightFigures("commandMs")),
    {
      ...cost("an idle node's memory", " MiB", lightFigures("idleMemory")),
      mapped: lightFigures("idleMapped"),
    },
    {
      ...cost("a node's memory under a flood of small puts", " MiB", floodMebibytes("peakResidentBytes")),
      mapped: floodMebibytes("mappedBytes"),
    },
  ];
}

/** Two clusters of one build can differ by this factor, so a smaller lead names no winner. */
const NOISE = 1.1;

/** @throws {UsageError} a store has no figure. */
export function headlineRow({ better, mapped, title, unit, values }: Headline): string[] {
  const figureOf = (store: "raftkv" | "etcd", samples = values): number => {
    const found =
      samples((side) => (store === "etcd" ? side === "etcd" : side === "raftkv" || side === "grpc")) ?? [];
    if (found.length === 0) throw new UsageError(`the results lack "${title}" of ${store}`);
    return median(found);
  };
  const [ours, theirs] = [figureOf("raftkv"), figureOf("etcd")];
  const lead = Math.max(ours, theirs) / Math.min(ours, theirs);
  const winner = ours > theirs === (better === "higher") ? "raftkv" : "etcd";
  const shown = (figure: number): string =>
    figure.toLocaleString("en-US", { maximumSignificantDigits: figure < 100 ? 2 : 3 });
  const cellOf = (store: "raftkv" | "etcd"): string =>
    shown(figureOf(store)) +
    unit +
    (mapped === undefined ? "" : ` (${shown(figureOf(store, mapped))} mapped)`);
  return [title, cellOf("raftkv"), cellOf("etcd"), lead < NOISE ? "even" : `${winner}, ${shown(lead)}×`];
}

export function readmeSection(results: PageResults, chart: string): string {
  const table = markdownTable({
    head: ["", "raftkv", "etcd", "better"],
    rows: headlines(results).map(headlineRow),
  });
  return `${table}\n![${CHART_TITLE}](${chart})`;
}

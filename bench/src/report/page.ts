// The generated sections of docs/performance.md. They have every figure of the README's table.
import { readFileSync } from "node:fs";
import { UsageError } from "@raftkv/kit";
import { callsTable } from "./calls-table.js";
import type { CallsResults } from "./calls-table.js";
import { distanceTable } from "./distance-table.js";
import type { DistanceResults } from "./distance-table.js";
import { failoverTable } from "./failover-table.js";
import type { FailoverResults } from "./failover-table.js";
import { millis } from "./format.js";
import { largeTable } from "./large-table.js";
import type { LargeResults } from "./large-table.js";
import { lightTable } from "./light-table.js";
import type { LightResults } from "./light-table.js";
import { markdownTable } from "./plain.js";
import type { Origin, Results } from "./results.js";
import { returningTable } from "./returning-table.js";
import type { ReturningResults } from "./returning-table.js";
import { ratioTo, rowsOf } from "./summary.js";
import type { Cell, Row } from "./summary.js";
import { sustainedTable } from "./sustained-table.js";
import type { SustainedResults } from "./sustained-table.js";
import { ratioCell, speedOf } from "./tables.js";
import type { Table } from "./tables.js";

/** The tables of one part of a benchmark, as in `queue-bullmq.json`. */
export interface PartResults extends Origin {
  readonly rounds: number;
  readonly tables: readonly Table[];
}

/** The results behind the page. Null stands for a run that has not been made. */
export interface PageResults {
  readonly sustained: SustainedResults | null;
  readonly returning: ReturningResults | null;
  readonly sizes: Results | null;
  readonly heavy: Results | null;
  readonly sync: PartResults | null;
  readonly cut: PartResults | null;
  readonly appender: PartResults | null;
  readonly log: PartResults | null;
  readonly light: LightResults | null;
  readonly calls: CallsResults | null;
  readonly failover: FailoverResults | null;
  readonly large: LargeResults | null;
  readonly distance: DistanceResults | null;
  readonly queue: PartResults | null;
}

export const CHART = "speed.svg";

/** Each section's text, or null if it has no results. */
export const SECTIONS: Readonly<Record<string, (results: PageResults) => string | null>> = {
  machine: ({ sizes }) => sizes && machineSection(sizes),
  sustained: ({ sustained }) =>
    sustained && `${markdownTable(sustainedTable(sustained))}\n${roundsSentence(sustained.rounds)}`,
  returning: ({ returning }) => returning && markdownTable(returningTable(returning.runs)).trimEnd(),
  sizes: ({ sizes }) => sizes && heavySection(sizes),
  heavy: ({ heavy }) => heavy && heavySection(heavy),
  sync: ({ sync }) => sync && partSection(sync),
  cut: ({ cut }) => cut && partSection(cut),
  appender: ({ appender }) => appender && partSection(appender),
  log: ({ log }) => log && partSection(log),
  light: ({ light }) => light && lightSection(light),
  calls: ({ calls }) => calls && `${markdownTable(callsTable(calls))}\n${roundsSentence(calls.rounds)}`,
  failover: ({ failover }) => failover && failoverSection(failover),
  large: ({ large }) =>
    large &&
    `${markdownTable(largeTable(large))}\nMedians of the rounds, with their range. Each ratio is to etcd.`,
  distance: ({ distance }) =>
    distance && `${markdownTable(distanceTable(distance))}\n${roundsSentence(distance.rounds)}`,
  queue: ({ queue }) => queue && partSection(queue),
};

function machineSection({ at, machine, sides }: Results): string {
  const manifest = readFileSync(new URL("../../package.json", import.meta.url), "utf8");
  const { version } = JSON.parse(manifest) as { version: string };
  const etcd = sides.find(({ name }) => name === "etcd")?.version ?? "no etcd";
  const { cores, cpu, kernel, memoryBytes } = machine;
  const linux = /^\d+\.\d+/.exec(kernel)?.[0] ?? kernel;
  const memory = Math.round(memoryBytes / 1024 ** 3);
  return `Measured on ${at.slice(0, 10)} with raftkv ${version} and ${etcd}: ${cores} × ${cpu}, ${memory} GiB, Linux ${linux}, and Node.js ${machine.node}${machine.nodeBuild === undefined ? "" : ` (${machine.nodeBuild})`}.`;
}

/** @throws {UsageError} the run is not fit for the page. */
function lightSection(results: LightResults): string {
  const { failures, kubernetes, quick, rounds, samples } = results;
  const warmRounds = new Set(samples.filter(({ figures }) => "warmCpu" in figures).map(({ round }) => round))
    .size;
  if (quick) throw new UsageError("light.json comes from a run with --quick");
  if (failures.length > 0) throw new UsageError(`light.json records a failure: ${failures[0]}`);
  const fifth =
    warmRounds === 0 || rounds === 1 ? "" : ` The fifth run was measured in ${warmRounds} of them.`;
  const note = `${roundsSentence(rounds)}${fifth}${kubernetes === null ? "" : ` ${kubernetes}.`}`;
  return `${markdownTable(lightTable(results))}\n${note}`;
}

/** Returns one figure of etcd, of raftkv through its client, and of raftkv through etcd's API. */
function ofEachSide({ cells }: Row, figure: (cell: Cell) => string): string {
  const sides = (["etcd", "raftkv", "grpc"] as const).map((side) => cells.get(side));
  return sides.map((cell) => (cell === undefined ? "–" : figure(cell))).join(" / ");
}

export function heavySection(results: Results): string {
  const table = markdownTable({
    head: ["operations a second", "etcd", "our client", "ratio", "etcd's API", "ratio", "p50, ms", "p99, ms"],
    rows: rowsOf(results).map((row) => [
      row.workload.title,
      speedOf(row.cells.get("etcd")),
      ...(["raftkv", "grpc"] as const).flatMap((side) => [
        speedOf(row.cells.get(side)),
        ratioCell(ratioTo(results, row.workload.name, "etcd", side)),
      ]),
      ofEachSide(row, ({ p50 }) => millis(p50)),
      ofEachSide(row, ({ p99 }) => millis(p99)),
    ]),
  });
  const { rounds, seconds } = results.settings;
  return `${table}\nMedians of ${rounds} rounds of ${seconds} s.`;
}

function failoverSection(results: FailoverResults): string {
  return `${markdownTable(failoverTable(results))}\nMilliseconds: median (range).`;
}

function partSection({ rounds, tables }: PartResults): string {
  return `${tables.map(markdownTable).join("\n")}\nMedians of ${rounds} rounds.`;
}

function roundsSentence(rounds: number): string {
  return rounds === 1 ? "Measured in one round." : `Medians of ${rounds} rounds, with their range.`;
}

/** Replaces the text between `<!-- NAME:begin -->` and `<!-- NAME:end -->`. @throws {UsageError} a mark is missing. */
export function withSection(page: string, name: string, text: string): string {
  const [opening, closing] = [`<!-- ${name}:begin -->`, `<!-- ${name}:end -->`];
  const [begin, end] = [page.indexOf(opening), page.indexOf(closing)];
  if (begin === -1 || end < begin) throw new UsageError(`the page lacks ${opening} and ${closing}`);
  return `${page.slice(0, begin)}${opening}\n\n${text}\n\n${page.slice(end)}`;
}

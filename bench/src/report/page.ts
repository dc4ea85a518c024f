// The generated sections of docs/performance.md.
import { UsageError } from "@raftkv/kit";
import { distanceTable } from "./distance-table.js";
import type { DistanceResults } from "./distance-table.js";
import { failoverTable } from "./failover-table.js";
import type { FailoverResults } from "./failover-table.js";
import { mebibytes, millis } from "./format.js";
import { largeTable } from "./large-table.js";
import type { LargeResults } from "./large-table.js";
import { lightTable } from "./light-table.js";
import type { LightResults } from "./light-table.js";
import { markdownTable } from "./plain.js";
import type { Origin, Results } from "./results.js";
import { cellOf, memoryOf, ratioTo, rowsOf } from "./summary.js";
import { ratioCell, speedOf } from "./tables.js";
import type { Table } from "./tables.js";

/** The tables of one part of a benchmark, as in `queue-bullmq.json`. */
export interface PartResults extends Origin {
  readonly rounds: number;
  readonly tables: readonly Table[];
}

export function machineSection({ at, machine }: Origin, version: string): string {
  const { cores, cpu, kernel, memoryBytes } = machine;
  const linux = /^\d+\.\d+/.exec(kernel)?.[0] ?? kernel;
  const memory = Math.round(memoryBytes / 1024 ** 3);
  return `Measured on ${at.slice(0, 10)} with raftkv ${version}: ${cores} × ${cpu}, ${memory} GiB, Linux ${linux}, and Node.js ${machine.node}${machine.nodeBuild === undefined ? "" : ` (${machine.nodeBuild})`}.`;
}

/** @throws {UsageError} the run is not fit for the page. */
export function lightSection(results: LightResults): string {
  const { failures, kubernetes, quick, rounds, samples } = results;
  const warmRounds = new Set(samples.filter(({ figures }) => "warmCpu" in figures).map(({ round }) => round))
    .size;
  if (quick) throw new UsageError("light.json comes from a run with --quick");
  if (failures.length > 0) throw new UsageError(`light.json records a failure: ${failures[0]}`);
  const fifth = rounds === 1 ? "" : ` The fifth run was measured in ${warmRounds} of them.`;
  const note = `${roundsSentence(rounds)}${fifth}${kubernetes === null ? "" : ` ${kubernetes}.`}`;
  return `${markdownTable(lightTable(results))}\n${note}`;
}

/** Puts the run through raftkv's own client and the run through etcd's API into one table. */
export function heavySection(native: Results, etcdApi: Results | null): string {
  const rows = (results: Results, suffix: string): string[][] =>
    rowsOf(results).map(({ workload, cells }) => {
      const both = [cells.get("etcd"), cells.get("raftkv")];
      return [
        `${workload.title}${suffix}`,
        ...both.map(speedOf),
        ratioCell(ratioTo(results, workload.name, "etcd")),
        ...both.map((cell) => (cell === undefined ? "" : millis(cell.p99))),
      ];
    });
  const table = markdownTable({
    head: ["operations a second", "etcd", "raftkv", "ratio", "etcd's p99, ms", "raftkv's p99, ms"],
    rows: [...rows(native, ""), ...(etcdApi === null ? [] : rows(etcdApi, ", etcd's API"))],
  });
  const { rounds, seconds } = native.settings;
  const [own, theirs] = [memoryOf(native, "raftkv"), memoryOf(native, "etcd")].map(mebibytes);
  return (
    `${table}\nEach load ran ${rounds} times for ${seconds} s. The figures are medians, and the parentheses show the lowest and highest ratio. ${versionsOf(native)}\n` +
    `During the puts, raftkv's largest node used ${own} and etcd's ${theirs}.${echoSentence(native)}`
  );
}

export function failoverSection(results: FailoverResults): string {
  return `${markdownTable(failoverTable(results))}\nMilliseconds: median (range). ${versionsOf(results)}`;
}

export function largeSection(results: LargeResults): string {
  return `${markdownTable(largeTable(results))}\nMedians, with their range; a figure without one was measured once. Each ratio is to the column before it. Node.js ${results.node}.`;
}

export function distanceSection(results: DistanceResults): string {
  return `${markdownTable(distanceTable(results))}\n${roundsSentence(results.rounds)} ${results.versions.join(", ")}.`;
}

export function queueSection({ machine, rounds, tables }: PartResults): string {
  return `${tables.map(markdownTable).join("\n")}\nMedians of ${rounds} rounds. Node.js ${machine.node}.`;
}

function roundsSentence(rounds: number): string {
  return rounds === 1 ? "Measured in one round." : `Medians of ${rounds} rounds, with their range.`;
}

function echoSentence(results: Results): string {
  const [echo, share] = [cellOf(results, "put-256", "echo"), ratioTo(results, "put-256", "echo")];
  if (echo === null || share === null) return "";
  return `\nThree processes that only echo the puts of 256 clients answer ${speedOf(echo)} a second. raftkv reaches ${share.ofMedians.toFixed(2)} of that.`;
}

function versionsOf({ sides }: Results | FailoverResults): string {
  return `${sides
    .filter(({ name }) => name !== "echo")
    .map(({ version }) => version)
    .join(", ")}.`;
}

/** Replaces the text between `<!-- NAME:begin -->` and `<!-- NAME:end -->`. @throws {UsageError} a mark is missing. */
export function withSection(page: string, name: string, text: string): string {
  const [opening, closing] = [`<!-- ${name}:begin -->`, `<!-- ${name}:end -->`];
  const [begin, end] = [page.indexOf(opening), page.indexOf(closing)];
  if (begin === -1 || end < begin) throw new UsageError(`the page lacks ${opening} and ${closing}`);
  return `${page.slice(0, begin)}${opening}\n\n${text}\n\n${page.slice(end)}`;
}

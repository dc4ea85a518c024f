import { mebibytes, millis, rate, times } from "./format.js";
import { memoryOf, median, othersOf, ratioTo, rowsOf, titleOf } from "./summary.js";
import type { SideName } from "../sides/side.js";
import type { Results } from "./results.js";
import type { Cell, Ratio } from "./summary.js";

export interface Table {
  readonly title: string;
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

const NONE = "–";

/** Shows each side's throughput, and raftkv's ratio to each other side with its range over the rounds. */
export function speedTable(results: Results): Table {
  const names = results.sides.map(({ name }) => name);
  const pairs = othersOf(results).map((name): [SideName, SideName] =>
    name === "grpc" && names.includes("etcd") ? [name, "etcd"] : ["raftkv", name],
  );
  const head = [
    "workload",
    ...names.map((name) => titleOf(results, name)),
    ...pairs.map((pair) => pair.join(" : ")),
  ];
  const rows = rowsOf(results).map(({ workload, cells }) => [
    workload.title,
    ...names.map((name) => speedOf(cells.get(name))),
    ...pairs.map(([side, other]) => ratioCell(ratioTo(results, workload.name, other, side))),
  ]);
  return { title: "Operations a second, medians of the rounds", head, rows };
}

export function speedOf(cell: Cell | undefined): string {
  if (cell === undefined) return NONE;
  const failed = cell.errors === 0 ? "" : ` (${cell.errors} failed)`;
  const unsynced = cell.synced === false ? " NOT SYNCED" : "";
  return `${rate(cell.perSecond)}${failed}${unsynced}`;
}

/** Shows each side's p50 and p99. In an open loop, latency counts from the time a put was due. */
export function latencyTable(results: Results): Table {
  const names = results.sides.map(({ name }) => name);
  const head = ["workload", ...names.map((name) => titleOf(results, name))];
  const rows = rowsOf(results).map(({ workload, cells }) => [
    workload.title,
    ...names.map((name) => {
      const cell = cells.get(name);
      if (cell === undefined) return NONE;
      return `${millis(cell.p50)} / ${millis(cell.p99)}${cell.share === null ? "" : ` (${cell.share.toFixed(2)})`}`;
    }),
  ]);
  return {
    title: "Latency in milliseconds, p50 / p99 (the slowest connection's operations : the fastest one's)",
    head,
    rows,
  };
}

export function ratioCell(ratio: Ratio | null): string {
  if (ratio === null) return NONE;
  const { highest, lowest } = ratio;
  const spread = lowest === highest ? "" : ` (${lowest.toFixed(2)} to ${highest.toFixed(2)})`;
  return `${times(ratio.ofMedians)}${spread}`;
}

/** Shows the CPU time, written bytes and syncs per operation. */
export function costTable(results: Results): Table {
  const head = [
    "workload",
    "side",
    "CPU µs, servers",
    "CPU µs, load",
    "bytes written (whole machine)",
    "of a byte put, each node",
    "fsyncs",
    "synced",
    "event-loop lag ms",
  ];
  const rows = rowsOf(results).flatMap(({ workload, cells }) =>
    [...cells].map(([name, cell]) => [
      workload.title,
      titleOf(results, name),
      cell.serverMicros.toFixed(1),
      cell.loaderMicros.toFixed(1),
      Math.round(cell.writtenBytes).toLocaleString("en-US"),
      workload.putBytes === null
        ? NONE
        : (cell.writtenBytes / workload.putBytes / Number(results.settings["nodes"])).toFixed(1),
      cell.fsyncs === null ? NONE : cell.fsyncs.toFixed(3),
      cell.synced === null ? NONE : cell.synced ? "yes" : "NO",
      cell.lagMicros === null ? NONE : millis(cell.lagMicros),
    ]),
  );
  return { title: "Cost of one operation, all servers together", head, rows };
}

/** Shows each side's version and its largest node. */
export function memoryTable(results: Results): Table {
  const own = memoryOf(results, "raftkv");
  const rows = results.sides.flatMap(({ name, version }) => {
    const bytes = memoryOf(results, name);
    if (bytes === 0) return [];
    return [[titleOf(results, name), version, mebibytes(bytes), own === 0 ? NONE : times(own / bytes)]];
  });
  return {
    title: "Largest node while it took puts (VmRSS)",
    head: ["side", "version", "memory", "raftkv : side"],
    rows,
  };
}

/** A run is marked as unreliable if other work used more than this share of the cores before it. */
const BUSY_SHARE = 0.25;

/** Returns a paragraph about the machine, its disk and the run's settings. */
export function describeMachine({
  machine,
  diskSyncsPerSecond,
  at,
  commit,
  settings,
  sides,
}: Results): string {
  const { cores, cpu, kernel, loadBefore, memoryBytes, node } = machine;
  const disk = `Synced writes of 4 KiB: ${rate(median(diskSyncsPerSecond))} a second`;
  const short = settings["quick"] === true ? " (--quick: not for figures)" : "";
  const connections = sides.map(({ title, connections: count }) => `${title} ${count}`).join(", ");
  const busy =
    loadBefore > cores * BUSY_SHARE ? " The machine was busy with other work: not for figures." : "";
  return (
    `${at.slice(0, 10)}, commit ${commit}: ${cores} × ${cpu}, ${Math.round(memoryBytes / 1024 ** 3)} GiB, Linux ${kernel}, ` +
    `Node.js ${node}, load ${loadBefore.toFixed(1)} before the run. ${disk}. ` +
    `${settings["rounds"]} rounds of ${settings["seconds"]} s${short}. Connections at most: ${connections}.${busy}`
  );
}

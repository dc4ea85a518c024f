import { formatSize } from "@raftkv/base";
import type { ClusterFigures, NodeFigures } from "./figures.js";

const UNKNOWN = "-";

export function shownCount(value: number | null): string {
  return value === null ? UNKNOWN : Math.round(value).toLocaleString("en-US");
}

function shownMs(value: number | null): string {
  if (value === null) return UNKNOWN;
  if (value >= 10_000) return `${Math.round(value / 1_000)} s`;
  if (value >= 1_000) return `${(value / 1_000).toFixed(1)} s`;
  return `${value < 10 ? value.toFixed(2) : value.toFixed(0)} ms`;
}

export function shownSize(value: number | null): string {
  return value === null ? UNKNOWN : formatSize(value);
}

function shownPercent(value: number | null): string {
  return value === null ? UNKNOWN : `${Math.round(value)}%`;
}

function shownRole({ reachable, role, witness }: NodeFigures): string {
  if (!reachable) return "DOWN";
  return `${role ?? UNKNOWN}${witness === true ? " (w)" : ""}`;
}

export interface Column<Row> {
  readonly head: string;
  readonly isText?: boolean;
  readonly cell: (row: Row) => string;
}

/** The columns in order of importance. A narrow terminal shows only the first ones. */
const COLUMNS: readonly Column<NodeFigures>[] = [
  { head: "node", isText: true, cell: ({ name }) => name ?? UNKNOWN },
  { head: "role", isText: true, cell: shownRole },
  { head: "term", cell: ({ term }) => term?.toString() ?? UNKNOWN },
  { head: "lag", cell: ({ lagEntries }) => shownCount(lagEntries) },
  { head: "writes/s", cell: ({ writesPerSecond }) => shownCount(writesPerSecond) },
  { head: "reads/s", cell: ({ readsPerSecond }) => shownCount(readsPerSecond) },
  { head: "fsync p99", cell: ({ syncP99Ms }) => shownMs(syncP99Ms) },
  { head: "store", cell: ({ storeBytes }) => shownSize(storeBytes) },
  { head: "log", cell: ({ logBytes }) => shownSize(logBytes) },
  { head: "mem", cell: ({ memoryBytes }) => shownSize(memoryBytes) },
  { head: "cpu", cell: ({ cpuPercent }) => shownPercent(cpuPercent) },
  { head: "applied", cell: ({ applied }) => applied?.toString() ?? UNKNOWN },
  { head: "keys", cell: ({ keys }) => shownCount(keys) },
  { head: "clients", cell: ({ clients }) => shownCount(clients) },
  { head: "watches", cell: ({ watches }) => shownCount(watches) },
  { head: "loop p99", cell: ({ eventLoopP99Ms }) => shownMs(eventLoopP99Ms) },
  { head: "client address", isText: true, cell: ({ endpoint }) => endpoint },
];
const GAP = "  ";

/** Lays out a header line and one line for each row, with as many of the columns as fit the screen. */
export function table<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  size: ViewSize,
  isBold = (_row: Row): boolean => false,
): readonly string[] {
  const lines = [""].concat(rows.map(() => ""));
  for (const [at, { cell, head, isText }] of columns.entries()) {
    const texts = [head.toUpperCase(), ...rows.map(cell)];
    const columnWidth = Math.max(...texts.map((text) => text.length));
    const gap = at === 0 ? "" : GAP;
    if ((lines[0]?.length ?? 0) + gap.length + columnWidth > size.columns) break;
    for (const [row, text] of texts.entries())
      lines[row] += gap + (isText === true ? text.padEnd(columnWidth) : text.padStart(columnWidth));
  }
  return lines.map((line, at) =>
    styled(line, size, at === 0 ? "heading" : isBold(rows[at - 1] as Row) ? "bold" : null),
  );
}

function latency(p50: number | null, p99: number | null): string {
  return p50 === null ? "" : ` (p50 ${shownMs(p50)}, p99 ${shownMs(p99)})`;
}

function summary(figures: ClusterFigures): readonly string[] {
  const { clusterId, errorsPerSecond, leader, nodesKnown, nodesReached, term } = figures;
  const who = leader === null ? "no leader" : `leader ${leader}`;
  const writes = `writes/s ${shownCount(figures.writesPerSecond)}${latency(figures.writeP50Ms, figures.writeP99Ms)}`;
  const reads = `reads/s ${shownCount(figures.readsPerSecond)}${latency(figures.readP50Ms, figures.readP99Ms)}`;
  return [
    `cluster ${clusterId?.slice(0, 8) ?? "not formed"}, ${who} in term ${term ?? UNKNOWN}, ${nodesReached} of ${nodesKnown} nodes up`,
    writes,
    `${reads}, errors/s ${shownCount(errorsPerSecond)}`,
    ...streamLines(figures),
  ];
}

function streamLines({ recordsPerSecond, streamBytes, streams }: ClusterFigures): readonly string[] {
  if (streams === null || streams === 0) return [];
  return [
    `streams ${shownCount(streams)} (${shownSize(streamBytes)}), records/s ${shownCount(recordsPerSecond)}`,
  ];
}

export interface ViewSize {
  readonly columns: number;
  readonly rows: number;
  readonly hasStyles?: boolean;
}

/** Returns the view, clipped to the screen size. The reasons why nodes are down come last and are clipped first. */
export function viewLines(figures: ClusterFigures, size: ViewSize): readonly string[] {
  const { leader, missing, nodes } = figures;
  const reasons = nodes
    .filter(({ reachable }) => !reachable)
    .map(({ endpoint, name, reason }) =>
      styled(`${name ?? endpoint} is down: ${reason ?? "unknown"}`, size, "bold"),
    );
  if (missing.length > 0)
    reasons.push(
      styled(`the rates leave out ${missing.join(", ")}, for lack of metrics in this interval`, size),
    );
  const head = summary(figures).map((line, at) =>
    styled(line, size, at === 0 && leader === null ? "bold" : null),
  );
  const lines = [...head, "", ...table(COLUMNS, nodes, size, ({ reachable }) => !reachable)];
  if (reasons.length > 0) lines.push("", ...reasons);
  return lines.slice(0, size.rows);
}

/** Clips a line to the screen's width, and gives it a style if the view has any. */
export function styled(
  line: string,
  { columns, hasStyles }: ViewSize,
  style: "bold" | "heading" | null = null,
): string {
  const text = line.trimEnd().slice(0, columns);
  if (style === null || hasStyles !== true) return text;
  return style === "bold" ? `\u001b[1m${text}\u001b[0m` : `\u001b[7m${text.padEnd(columns)}\u001b[0m`;
}

import type { Request } from "./latency.js";
import type { ReportFault } from "./svg.js";

/** A long run forgets its oldest events, so that neither its memory nor its page grows without bound. */
const KEPT = { chapters: 1_000, chaptersWithLines: 150, samples: 100_000 };
/** A chapter keeps this many of its first and of its last lines. The cause of a bug is mostly next to a mark. */
const EDGE_LINES = { write: 5, folded: 2, output: 15 };
const LAST_LINES = 40;
export const LINE_LENGTH_MAX = 300;

/** A span, such as a run or a leader's time in office. Its end is null while it lasts. */
export type Span = { -readonly [Field in keyof ReportFault]: ReportFault[Field] } & {
  /** It is set for a fault at the program whose effect was not seen. */
  isMissed?: boolean;
};

export interface Line {
  /** A "folded" write is one that a lock or a queue makes for itself. */
  readonly kind: keyof typeof EDGE_LINES;
  readonly atMs: number;
  readonly text: string;
  /** This many lines of its kind were dropped just before this one. */
  skipped: number;
}

/** A mark, such as the start of a fault or the end of a run, and the lines up to the next mark. */
export interface Chapter {
  readonly atMs: number;
  readonly text: string;
  /** The fault that was in progress. */
  readonly fault: string | null;
  lines: Record<Line["kind"], Line[]> | null;
}

function addBounded<T>(list: T[], item: T, most: number): T {
  if (list.push(item) > most) list.splice(0, most / 10);
  return item;
}

/** Adds a line to the last lines of a command's output. */
export function keepLast(lines: string[], line: string): void {
  if (lines.push(line.slice(0, LINE_LENGTH_MAX)) > LAST_LINES) lines.shift();
}

/** Records what happens in a run of `raftkv chaos`, on one clock. */
export class Timeline {
  originMs = performance.now();
  readonly spans: Record<"faults" | "runs" | "leaders", Span[]> = { faults: [], runs: [], leaders: [] };
  readonly chapters: Chapter[] = [];
  readonly puts: Request[] = [];
  /** The times of the program's writes and lines of output. */
  readonly ticks: Record<Line["kind"], number[]> = { write: [], folded: [], output: [] };

  nowMs(): number {
    return performance.now() - this.originMs;
  }

  begin(lane: keyof Timeline["spans"], kind: string, label: string, start = this.nowMs()): Span {
    return addBounded(this.spans[lane], { kind, label, start, end: null }, KEPT.chapters);
  }

  mark(text: string, atMs = this.nowMs()): void {
    const last = this.spans.faults.at(-1);
    const fault = last?.end === null ? last.kind : null;
    addBounded(
      this.chapters,
      { atMs, text, fault, lines: { write: [], folded: [], output: [] } },
      KEPT.chapters,
    );
    const old = this.chapters.at(-KEPT.chaptersWithLines);
    if (old !== undefined) old.lines = null;
  }

  addLine(kind: Line["kind"], text: string): void {
    const atMs = this.nowMs();
    if (atMs - (this.ticks[kind].at(-1) ?? -Infinity) > 20) addBounded(this.ticks[kind], atMs, KEPT.samples);
    const lines = this.chapters.at(-1)?.lines?.[kind] ?? [];
    const edge = EDGE_LINES[kind];
    if (lines.push({ kind, atMs, text: text.slice(0, LINE_LENGTH_MAX), skipped: 0 }) <= 2 * edge) return;
    const [dropped] = lines.splice(edge, 1);
    (lines[edge] as Line).skipped = (dropped as Line).skipped + 1;
  }

  addPut(start: number, end: number): void {
    addBounded(this.puts, { start, end, outcome: "ok" }, KEPT.samples);
  }

  noteLeader(name: string | null): void {
    const last = this.spans.leaders.at(-1);
    if (last?.end === null && last.label === name) return;
    if (last !== undefined) last.end ??= this.nowMs();
    if (name !== null) this.begin("leaders", "leader", name);
  }
}

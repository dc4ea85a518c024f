// Draws the SVG parts that the charts of a fault test's report share: the time axis, and the faults' bands and labels.
export interface ReportFault {
  /** The kind of fault, such as `kill` or `partition`. Faults of one kind share a colour. */
  readonly kind: string;
  readonly label: string;
  readonly start: number;
  /** Null if the fault lasted until the end of the run. */
  readonly end: number | null;
  /** When writes were seen to succeed again, or null if they never did. The fault is shaded at least until then. */
  readonly resumed?: number | null;
}

export const WIDTH = 1120;
/** The left margin for labels. It is the same in every chart, so that their time axes line up. */
export const LEFT = 64;
export const RIGHT = 16;

/** The time axis shared by all charts on a page. */
export interface TimeAxis {
  readonly from: number;
  readonly to: number;
  /** With `position`, times are only the order of calls and returns. */
  readonly unit: "ms" | "position";
  x(time: number): number;
}

export function timeAxis(
  spans: readonly Pick<ReportFault, "start" | "end">[],
  unit: TimeAxis["unit"],
): TimeAxis {
  let from = Number.POSITIVE_INFINITY;
  let to = Number.NEGATIVE_INFINITY;
  for (const { end, start } of spans) {
    from = Math.min(from, start);
    to = Math.max(to, end ?? start);
  }
  if (from > to) [from, to] = [0, 1];
  // Unfinished operations and faults extend to the right edge, so leave a margin after the last event.
  const margin = (to - from) * 0.03 || 1;
  to += margin;
  const scale = (WIDTH - LEFT - RIGHT) / (to - from);
  return { from, to, unit, x: (time) => LEFT + (Math.min(time, to) - from) * scale };
}

export function escapeHtml(text: string): string {
  return text
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;")
    .replaceAll('"', "&quot;");
}

/** Rounds to a tenth of a pixel, which keeps the page small. */
export function px(value: number): string {
  return String(Math.round(value * 10) / 10);
}

const FAULT_COLOURS = [
  "#7b61c9",
  "#c2528b",
  "#2f86c8",
  "#b26b1f",
  "#3c9a92",
  "#8a8f2a",
  "#c25b4a",
  "#5b6b8c",
];

/** Assigns a colour to each kind of fault, in order of first appearance. */
export function faultColours(faults: readonly ReportFault[]): ReadonlyMap<string, string> {
  const kinds = [...new Set(faults.map(({ kind }) => kind))];
  return new Map(kinds.map((kind, at) => [kind, FAULT_COLOURS[at % FAULT_COLOURS.length] as string]));
}

/** Draws each fault as a vertical band, which lasts until writes have resumed. */
function faultBands(faults: readonly ReportFault[], axis: TimeAxis, height: number): string {
  const colours = faultColours(faults);
  return faults
    .map(({ end, kind, label, start, resumed = start }) => {
      const from = axis.x(start);
      const width = Math.max(axis.x(Math.max(end ?? axis.to, resumed ?? axis.to)) - from, 1.5);
      const title = `${label}, ${timeText(start, axis)} to ${end === null ? "the end" : timeText(end, axis)}`;
      return `<rect class="fault" x="${px(from)}" y="0" width="${px(width)}" height="${px(height)}" fill="${colours.get(kind)}"><title>${escapeHtml(title)}</title></rect>`;
    })
    .join("");
}

const LABEL = { height: 17, letterWidth: 6.2, rowsMax: 8, fullLabelsMax: 20 };

/** Names each fault above its band. Many faults are named only by kind, and labels that fit in no row are left out. */
export function faultLabels(faults: readonly ReportFault[], axis: TimeAxis): string {
  const colours = faultColours(faults);
  const rowEnds: number[] = [];
  const labels = faults.map(({ end, kind, label, start }) => {
    const text = faults.length > LABEL.fullLabelsMax ? kind : label.replace(/,.*/s, "");
    const [from, to, width] = [axis.x(start), axis.x(end ?? axis.to), text.length * LABEL.letterWidth];
    const x = Math.min(from, WIDTH - width);
    // The label takes the first row that is free at `x`. The -1 stands for a new, empty row.
    const row = [...rowEnds, -1].findIndex((rowEnd) => rowEnd < x);
    if (row >= LABEL.rowsMax) return "";
    rowEnds[row] = Math.max(x + width, to) + LABEL.letterWidth;
    const y = (row + 1) * LABEL.height;
    return `<rect x="${px(from)}" y="${y - 4}" width="${px(Math.max(to - from, 2))}" height="3" fill="${colours.get(kind)}"/><text class="label" x="${px(x)}" y="${y - 7}">${escapeHtml(text)}</text>`;
  });
  return faults.length === 0
    ? ""
    : `<svg viewBox="0 0 ${WIDTH} ${rowEnds.length * LABEL.height}">${labels.join("")}</svg>`;
}

export function timeText(time: number, { unit }: TimeAxis): string {
  return unit === "position" ? String(time) : `${(time / 1000).toFixed(2)} s`;
}

const TICKS = 8;

/** Draws the time axis below a chart of the given height. */
function timeTicks(axis: TimeAxis, height: number): string {
  const step = niceStep((axis.to - axis.from) / TICKS, axis.unit);
  let marks = "";
  for (let at = Math.ceil(axis.from / step); at * step <= axis.to; at += 1) {
    const x = px(axis.x(at * step));
    const text = axis.unit === "ms" ? `${Number(((at * step) / 1000).toFixed(3))} s` : String(at * step);
    marks += `<line class="grid" x1="${x}" y1="0" x2="${x}" y2="${px(height)}"/><text class="tick" x="${x}" y="${px(height + 14)}" text-anchor="middle">${text}</text>`;
  }
  return marks;
}

/** Rounds the distance between ticks up to 1, 2 or 5 times a power of ten. */
function niceStep(least: number, unit: TimeAxis["unit"]): number {
  const power = 10 ** Math.floor(Math.log10(least));
  const step = power * ([1, 2, 5].find((factor) => power * factor >= least) ?? 10);
  return unit === "position" ? Math.max(1, step) : step;
}

/** Wraps the SVG `body` in a chart, with the fault bands behind it and the time axis below. */
export function picture(
  { axis, faults, height }: { axis: TimeAxis; faults: readonly ReportFault[]; height: number },
  body: string,
): string {
  const bands = faultBands(faults, axis, height);
  return `<svg viewBox="0 0 ${WIDTH} ${Math.ceil(height + 20)}" role="img">${timeTicks(axis, height)}${bands}${body}</svg>`;
}

import uPlot from "uplot";
import type { Result } from "../parts/calls.js";
import { time } from "../parts/format.js";

export type State = Result<"cluster">;

type Marks = State["marks"];

/** The curves of a new cluster begin with this span, and widen as its samples grow to ten minutes. */
const SECONDS_MIN = 60;
const FONT = "system-ui, sans-serif";
export const COMPACT = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });
/** uPlot declares this value in a const enum, which exists only in its types. */
const LOGARITHMIC = 3 as unknown as uPlot.Scale.Distr;
const DARK = matchMedia("(prefers-color-scheme: dark)");
/** Where labels would overlap, the kind that comes first here keeps its label. */
const MARK_COLOURS = { alarm: "--bad", election: "--warn", snapshot: "--muted", start: "--muted" } as const;

export function latency(ms: number): string {
  return ms >= 1000 ? `${Number((ms / 1000).toPrecision(2))} s` : `${Number(ms.toPrecision(2))} ms`;
}

/** One chart on a canvas. It takes its size from its element, and its colours from the stylesheet. */
export class Plot {
  readonly #element: HTMLElement;
  readonly #plot: uPlot;
  readonly #resizes: ResizeObserver;
  #marks: Marks = [];

  constructor(element: HTMLElement, isLatency: boolean, onCursor: (second: number | null) => void) {
    this.#element = element;
    const size = () => ({ width: element.clientWidth, height: element.clientHeight });
    const axis = { font: `11px ${FONT}`, stroke: this.#colour("--muted"), ticks: { show: false } };
    const curve = (colour: string): uPlot.Series => ({
      stroke: this.#colour(colour),
      width: 1.5,
      points: { show: false, size: 4, fill: this.#colour(colour), filter: lonePoints },
    });
    // Latencies get a logarithmic scale, so that one slow second does not flatten the rest.
    const y: uPlot.Scale = isLatency
      ? { distr: LOGARITHMIC, range: decades }
      : { range: (_, __, max) => [0, ceiling(max)] };
    const options: uPlot.Options = {
      ...size(),
      padding: [18, 22, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false }, points: { size: 6 }, sync: { key: "cluster" } },
      scales: { x: { range: (_, min, max) => [Math.min(min, max - SECONDS_MIN), max] }, y },
      series: isLatency
        ? [{}, curve("--accent"), curve("--tail")]
        : [{}, { ...curve("--accent"), fill: this.#colour("--area") }],
      axes: [
        {
          ...axis,
          size: 28,
          gap: 8,
          space: 72,
          incrs: [15, 30, 60, 120, 300],
          grid: { show: false },
          values: clockTimes,
        },
        {
          ...axis,
          size: 60,
          grid: { stroke: this.#colour("--line"), width: 1 },
          splits: (_, __, min, max) => (isLatency ? powersOfTen(min, max) : [0, max / 2, max]),
          filter: (_, splits) => splits,
          values: (_, splits) => splits.map((value) => (isLatency ? latency(value) : COMPACT.format(value))),
        },
      ],
      hooks: {
        draw: [() => this.#drawMarks()],
        setCursor: [({ cursor: { idx }, data }) => onCursor(data[0][idx ?? -1] ?? null)],
      },
    };
    this.#plot = new uPlot(options, [[], ...options.series.slice(1).map(() => [])], element);
    this.#resizes = new ResizeObserver(() => this.#plot.setSize(size()));
    this.#resizes.observe(element);
    DARK.addEventListener("change", this.#redraw);
  }

  show(data: [number[], ...(number | null)[][]], marks: Marks): void {
    this.#marks = marks;
    this.#plot.setData(data);
  }

  close(): void {
    DARK.removeEventListener("change", this.#redraw);
    this.#resizes.disconnect();
    this.#plot.destroy();
  }

  readonly #redraw = (): void => this.#plot.redraw();

  #colour(token: string): () => string {
    return () => getComputedStyle(this.#element).getPropertyValue(token);
  }

  #drawMarks(): void {
    const { bbox, ctx } = this.#plot;
    const pixel = uPlot.pxRatio;
    const labels: (readonly [number, number])[] = [];
    ctx.save();
    ctx.font = `${11 * pixel}px ${FONT}`;
    ctx.textAlign = "left";
    ctx.textBaseline = "alphabetic";
    for (const [kind, token] of Object.entries(MARK_COLOURS)) {
      ctx.fillStyle = this.#colour(token)();
      const width = ctx.measureText(kind).width;
      for (const { second } of this.#marks.filter((mark) => mark.kind === kind)) {
        const x = Math.round(this.#plot.valToPos(second, "x", true));
        if (!(x >= bbox.left && x <= bbox.left + bbox.width)) continue;
        for (let y = bbox.top - 2 * pixel; y < bbox.top + bbox.height; y += 5 * pixel)
          ctx.fillRect(x, y, pixel, 2 * pixel);
        const left = Math.min(Math.max(x - width / 2, bbox.left), ctx.canvas.width - width - 4 * pixel);
        if (labels.some(([from, to]) => left < to && left + width > from)) continue;
        labels.push([left - 6 * pixel, left + width + 6 * pixel]);
        ctx.fillText(kind, left, bbox.top - 6 * pixel);
      }
    }
    ctx.restore();
  }
}

/** A value between two gaps has no line, so it needs a dot. */
function lonePoints({ data }: uPlot, series: number): number[] {
  const values = Array.from(data[series] ?? []);
  const has = (at: number): boolean => typeof values[at] === "number";
  return [...values.keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}

/** The axis ends at a round number, so it rarely changes while the curve moves. */
function ceiling(max: number | null): number {
  const unit = 10 ** Math.floor(Math.log10(Math.max(max ?? 0, 10)));
  return unit * ([1, 2, 3, 4, 6, 8].find((step) => step * unit >= (max ?? 0)) ?? 10);
}

function decades(_: uPlot, min: number | null, max: number | null): [number, number] {
  const low = 10 ** Math.floor(Math.log10(min || 1));
  return [low, Math.max(100 * low, 10 ** Math.ceil(Math.log10(max || 1)))];
}

function powersOfTen(min: number, max: number): number[] {
  return Array.from({ length: Math.round(Math.log10(max / min)) + 1 }, (_, at) => min * 10 ** at);
}

function clockTimes(_: uPlot, seconds: number[], __: number, ___: number, step: number): string[] {
  return seconds.map((second) => time(second * 1000).slice(11, step < 60 ? 19 : 16));
}

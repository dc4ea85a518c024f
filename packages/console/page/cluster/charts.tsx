import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { clock, number } from "../parts/format.js";
import { Plot, latency } from "./plot.js";
import type { State } from "./plot.js";

/** An older point is not shown as the present load. */
const RECENT_SECONDS = 5;
/** `columns` are indices into a point, the tuple of one second's figures. A latency has two: median and p99. */
const CHARTS = [
  { title: "Writes per second", columns: [1] },
  { title: "Reads per second", columns: [2] },
  { title: "Write latency", columns: [3, 4] },
  { title: "Read latency", columns: [5, 6] },
] as const;
const LATENCIES = ["median", "p99"];
/** The members of a new cluster start within this many seconds of each other. */
const FOUNDING_SECONDS = 10;

export function Charts({ state }: { state: State }) {
  const [cursorSecond, setCursorSecond] = useState<number | null>(null);
  const { marks, members, points } = state;
  const restarts = marks.filter(
    ({ kind, second }) => kind === "start" && second > (points[0]?.[0] ?? 0) + FOUNDING_SECONDS,
  );
  const isIncomplete = restarts.length > 0 || members.some(({ figures }) => figures === null);
  return (
    <div class="charts">
      {CHARTS.map((chart) => (
        <Chart
          key={chart.title}
          {...chart}
          state={state}
          cursorSecond={cursorSecond}
          onCursor={setCursorSecond}
        />
      ))}
      <p class="muted">
        Read latency is the wait for the leader's confirmation.{" "}
        {isIncomplete
          ? "The curves may lack a member that gives no figures or has restarted."
          : "The curves add up all members."}
      </p>
    </div>
  );
}

interface ChartProps {
  readonly title: string;
  readonly columns: readonly number[];
  readonly state: State;
  readonly cursorSecond: number | null;
  readonly onCursor: (second: number | null) => void;
}

function Chart({ columns, cursorSecond, onCursor, state: { marks, points, stampMs }, title }: ChartProps) {
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot | null>(null);
  const isLatency = columns.length > 1;
  useLayoutEffect(() => {
    const created = (plot.current = new Plot(holder.current as HTMLElement, isLatency, onCursor));
    return () => created.close();
  }, []);
  useEffect(() => {
    // The seconds between two points are unknown. A null after the first makes a gap, where a line would join them.
    const drawn = points.flatMap((point, at) =>
      (points[at + 1]?.[0] ?? 0) > point[0] + 1 ? [point, [point[0] + 1] as const] : [point],
    );
    const series = columns.map((column) => drawn.map((point) => point.at(column) ?? null));
    plot.current?.show([drawn.map(([second]) => second), ...series], marks);
  }, [points, marks]);
  const hovered = points.find(([second]) => second === cursorSecond);
  const latest = points.findLast(([second]) => second > stampMs / 1000 - RECENT_SECONDS);
  const values = columns.map((column) => (hovered ?? latest)?.[column] ?? null);
  return (
    <section class="panel chart">
      <div class="chart-head">
        <h2>{title}</h2>
        <span class="grow cut muted">{hovered && clock(hovered[0] * 1000)}</span>
        {values.map((value, at) => (
          <span key={at} class={isLatency ? `reading series-${at}` : "reading"}>
            {isLatency && <span class="muted">{LATENCIES[at]} </span>}
            <strong>{value === null ? "–" : isLatency ? latency(value) : number(value)}</strong>
          </span>
        ))}
      </div>
      <div ref={holder} class="plot" role="img" aria-label={`${title} over the last minutes`} />
    </section>
  );
}

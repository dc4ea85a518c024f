// Renders the HTML report of `raftkv chaos` from a run's timeline: the verdict, charts of the run, and its events as text.
import { visible, visibleLines } from "@raftkv/node/visible-text";
import { counted } from "@raftkv/base/command";
import { htmlPage, latencyLegend } from "./html.js";
import { drawLatency } from "./latency.js";
import { escapeHtml, faultColours, faultLabels, picture, px, timeAxis, timeText } from "./svg.js";
import type { TimeAxis } from "./svg.js";
import type { Chapter, Line, Span, Timeline } from "./timeline.js";

const LANE = 22;
const LETTER_WIDTH = 6.2;
const LAST_LINES = 8;
/** A point of the chart has about a hundred puts, so their 99th percentile would lie under the longest. */
const LATENCY_LINES = ["p50", "longest"] as const;
const STYLE = `
.run,.leader{fill:#b9c6d3;stroke:#fff}.failed{fill:#ee9c96;stroke:#fff}path.write{stroke:#1f5fa8}path.output{stroke:#1c2530}
section{border-left:6px solid #e6eaee;padding:2px 10px;margin:2px 0}section div{font:12px/1.5 monospace;white-space:pre-wrap;overflow-wrap:anywhere}
div.write{color:#1f5fa8}div.skipped,details{color:#5b6775}section summary{font-size:12px;font-weight:400;margin:0}pre{white-space:pre-wrap;overflow-wrap:anywhere}
`;

export interface Verdict {
  readonly verdict: "pass" | "fail" | "incomplete";
  readonly headline: string;
  /** The lines that say where the logs are and how to repeat the run. The terminal shows them too. */
  readonly hints: readonly string[];
  readonly lacksOutput: boolean;
  /** The last lines of the check that has failed. */
  readonly checkOutput: readonly string[];
}

const text = (raw: string): string => escapeHtml(visible(raw.replaceAll("\t", "  ")));

/** Draws each span, such as a leader's time in office, as a bar with as much of its label as fits. */
function drawSpans(spans: readonly Span[], axis: TimeAxis): string {
  const bars = spans.map(({ end, kind, label, start }) => {
    const [x, width] = [axis.x(start), axis.x(end ?? axis.to) - axis.x(start)];
    const name = [label, label.replace(/,.*/, "")].find((one) => one.length * LETTER_WIDTH < width) ?? "";
    return `<rect class="${kind}" x="${px(x)}" y="3" width="${px(Math.max(width, 2))}" height="16"><title>${text(label)}</title></rect><text class="label" x="${px(x + 2)}" y="15">${text(name)}</text>`;
  });
  return bars.join("");
}

function drawTicks(kind: Line["kind"], times: readonly number[], axis: TimeAxis): string {
  const columns = new Set(times.filter((atMs) => atMs >= axis.from).map((atMs) => Math.round(axis.x(atMs))));
  return `<path class="${kind}" d="${[...columns].map((x) => `M${x} 4v14`).join("")}"/>`;
}

/** Renders an event, such as the start of a fault, with the program's writes and output up to the next event. */
function renderChapter(
  { atMs, fault, lines, text: mark }: Chapter,
  axis: TimeAxis,
  colours: ReadonlyMap<string, string>,
): string {
  const render = (some: readonly Line[]): string =>
    some
      .map((line) => {
        const skipped = `<div class="skipped">          … ${line.skipped} more ${line.kind === "output" ? "lines of output" : "writes"}</div>`;
        return `${line.skipped > 0 ? skipped : ""}<div class="${line.kind}">${timeText(line.atMs, axis).padStart(9)} ${line.kind === "output" ? "output" : "write "} ${text(line.text)}</div>`;
      })
      .join("");
  const { folded = [], output = [], write = [] } = lines ?? {};
  const rows = [render([...write, ...output].sort((a, b) => a.atMs - b.atMs))];
  const count = folded.reduce((sum, { skipped }) => sum + skipped + 1, 0);
  if (count > 0)
    rows.push(
      `<details><summary>${counted(count, "write")} of locks and queues</summary>${render(folded)}</details>`,
    );
  const colour = colours.get(fault ?? "");
  const style = colour === undefined ? "" : ` style="border-color:${colour};background:${colour}18"`;
  return `<section${style}><b>${timeText(atMs, axis)}: ${text(mark)}</b>${rows.join("")}</section>`;
}

export function renderPage(
  timeline: Timeline,
  { checkOutput, headline, hints, lacksOutput, verdict }: Verdict,
): string {
  const { chapters, puts, spans, ticks } = timeline;
  const fromMs = Math.min(chapters[0]?.atMs ?? 0, puts[0]?.start ?? Infinity);
  const shown = (all: readonly Span[]): Span[] =>
    all
      .filter(({ end }) => (end ?? Infinity) > fromMs)
      .map((span) => ({ ...span, start: Math.max(span.start, fromMs) }));
  const faults = shown(spans.faults);
  const axis = timeAxis([{ start: fromMs, end: timeline.nowMs() }], "ms");
  const lanes = Object.entries({
    leader: drawSpans(shown(spans.leaders), axis),
    runs: drawSpans(shown(spans.runs), axis),
    writes: drawTicks("write", [...ticks.write, ...ticks.folded], axis),
    output: drawTicks("output", ticks.output, axis),
  }).map(
    ([name, body], at) =>
      `<g transform="translate(0 ${at * LANE})"><text x="58" y="15" text-anchor="end">${name}</text>${body}</g>`,
  );
  const lastLines = chapters.flatMap(({ lines }) => lines?.output ?? []).slice(-LAST_LINES);
  const lastOutput = lastLines.map((line) => `${timeText(line.atMs, axis)}  ${text(line.text)}`).join("\n");
  const colours = faultColours(faults);
  return htmlPage("raftkv chaos", STYLE, [
    "<h1>raftkv chaos</h1>",
    `<div class="verdict ${{ pass: "good", fail: "bad", incomplete: "undecided" }[verdict]}">${text(headline)}</div>`,
    checkOutput.length === 0
      ? ""
      : `<h2>What the check printed</h2><pre>${checkOutput.map(text).join("\n")}</pre>`,
    lastOutput === "" ? "" : `<h2>The last output</h2><pre>${lastOutput}</pre>`,
    lacksOutput
      ? "<p>The output was not recorded. If it goes to a terminal or a file, that needs --report.</p>"
      : "",
    "<h2>The faults, the leader, and the program's runs, writes and output</h2>",
    faultLabels(faults, axis),
    picture({ axis, faults, height: lanes.length * LANE }, lanes.join("")),
    `<h2>Latency of another client, at which no fault is aimed${latencyLegend(LATENCY_LINES)}</h2>`,
    drawLatency(puts, faults, axis, LATENCY_LINES),
    `<pre>${escapeHtml(visibleLines(hints.join("\n")))}</pre>`,
    "<h2>What happened</h2><p>A colour means that a fault was in progress. A write is listed when the cluster applied it, even if the program never got the reply. A delete may be the expiry of a lease.</p>",
    ...chapters.map((chapter) => renderChapter(chapter, axis, colours)),
  ]);
}

import {
  drawLatency,
  escapeHtml,
  faultColours,
  faultLabels,
  htmlPage,
  latencyLegend,
  legend,
  timeAxis,
} from "@raftkv/chaos";
import type { Key, TimeAxis } from "@raftkv/chaos";
import { drawThroughput } from "./charts.js";
import type { RunReport } from "./run-report.js";
import { drawTimeline } from "./timeline.js";

const STYLE = `
.op.ok,.bulk.ok{fill:#8cc7a5}.op.fail,.bulk.fail{fill:#c9cfd6}.op.unknown{fill:url(#open)}.bulk.unknown{fill:#e0a030}
.op{stroke:#00000022;stroke-width:.6}.op.offending{stroke:#b3261e;stroke-width:2.4}.bulk.offending{fill:#b3261e}
`;

/** Renders a self-contained page, with no scripts or external resources. */
export function renderReport(report: RunReport): string {
  const axis = timeAxis([...report.history, ...report.faults], report.unit);
  const { explanation, ok } = report.verdict;
  const charts = chartsOf(report, axis);
  const story = report.story?.join("\n") ?? "";
  const open = ok === true && charts.length > 0 ? "" : " open";
  const folded = (summary: string, body: string): string =>
    body === "" ? "" : `<details${open}><summary>${summary}</summary>${body}</details>`;
  const parts = [
    `<h1>${escapeHtml(report.title)}</h1>`,
    verdictOf(report),
    explanation === ""
      ? ""
      : `<h2>${ok === null ? "Why there is no verdict" : "What is wrong"}</h2><pre${charts.length > 0 ? ' class="wrong"' : ""}>${escapeHtml(explanation)}</pre>`,
    ...charts,
    report.command === null ? "" : `<h2>Run it again</h2><pre>${escapeHtml(report.command)}</pre>`,
    folded("What each fault did", story === "" ? "" : `<pre>${escapeHtml(story)}</pre>`),
    folded("Checks and settings", factsOf(report)),
    folded(
      `Operations ${report.unit === "ms" ? "over time" : "in the order of calls and answers"}, by process`,
      timelineOf(report, axis),
    ),
  ];
  return htmlPage(report.title, STYLE, parts);
}

function verdictOf({ verdict }: RunReport): string {
  const look = verdict.ok === null ? "undecided" : verdict.ok ? "good" : "bad";
  const checked = (verdict.checked ?? []).map(
    ([name, property]) => `<b>${escapeHtml(name)}</b> ${escapeHtml(property)}`,
  );
  const list =
    checked.length === 0 ? "" : `\n<p class="checked">Checked and found true: ${checked.join(" · ")}</p>`;
  return `<div class="verdict ${look}">${escapeHtml(verdict.headline)}</div>${list}`;
}

function factsOf({ facts, seed }: RunReport): string {
  const rows: (readonly [string, string])[] = [...facts];
  if (seed !== null) rows.push(["seed", seed]);
  const cells = rows.map(
    ([name, value]) => `<tr><td>${escapeHtml(name)}</td><td>${escapeHtml(value)}</td></tr>`,
  );
  return cells.length === 0 ? "" : `<table>${cells.join("")}</table>`;
}

function timelineOf(report: RunReport, axis: TimeAxis): string {
  if (report.history.length === 0) return "";
  const faults: Key[] = [...faultColours(report.faults)].map(([kind, colour]) => [colour, kind]);
  const outcomes: Key[] = [
    ["#8cc7a5", "answered"],
    ["#c9cfd6", "failed"],
    ["#e0a030", "unknown outcome"],
  ];
  if (report.history.some(({ isOffending }) => isOffending))
    outcomes.push(["#b3261e", "impossible together"]);
  return legend([...outcomes, ...faults]) + drawTimeline(report, axis);
}

function chartsOf(report: RunReport, axis: TimeAxis): string[] {
  if (report.history.length === 0 || report.unit !== "ms") return [];
  const [green, red] = ["#2f7d53", "#b3261e"];
  const rates = legend([
    [green, "answered"],
    [red, "failed, or of unknown outcome"],
  ]);
  return [
    `<h2>Operations a second${rates}</h2>`,
    faultLabels(report.faults, axis),
    drawThroughput(report, axis),
    typeof report.loadEnd === "number"
      ? `<p>The load ended at ${Math.round(report.loadEnd / 1000)} s. After that, the run only checked what is stored.</p>`
      : "",
    `<h2>Latency${latencyLegend()}</h2>`,
    drawLatency(report.history, report.faults, axis),
  ];
}

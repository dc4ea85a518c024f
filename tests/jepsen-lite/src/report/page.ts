import { drawLatency, drawThroughput } from "./charts.js";
import type { RunReport } from "./run-report.js";
import { escapeHtml, faultColours, faultLabels, timeAxis } from "./svg.js";
import type { TimeAxis } from "./svg.js";
import { drawTimeline } from "./timeline.js";

const STYLE = `
body{font:14px/1.45 system-ui,sans-serif;margin:24px auto;max-width:1140px;padding:0 12px;color:#1c2530;background:#fff}
h1{font-size:20px;margin:0 0 8px}h2{font-size:15px;margin:12px 0 6px}h2 .key{font-weight:400;margin:0 0 0 16px}
summary{font-weight:600;margin:10px 0;cursor:pointer}.wrong{max-height:105px;margin:0;white-space:pre-wrap}
.verdict{padding:9px 14px;border-radius:6px;font-weight:600;color:#fff}
.checked{margin:8px 0;font-size:13px}.good{background:#2f7d53}.bad{background:#b3261e}.undecided{background:#8a6100}
table{border-collapse:collapse;margin:14px 0}td{padding:2px 18px 2px 0;vertical-align:top}td:first-child{color:#5b6775}
pre{background:#f3f5f7;padding:10px 12px;border-radius:6px;overflow-x:auto;font-size:12px}
svg{width:100%;height:auto;display:block}svg text{font:11px system-ui,sans-serif;fill:#5b6775}svg .label{fill:#10202c}
.grid{stroke:#e6eaee;stroke-width:1}.fault{opacity:.2}
.op.ok,.bulk.ok{fill:#8cc7a5}.op.fail,.bulk.fail{fill:#c9cfd6}.op.unknown{fill:url(#open)}.bulk.unknown{fill:#e0a030}
.op{stroke:#00000022;stroke-width:.6}.op.offending{stroke:#b3261e;stroke-width:2.4}.bulk.offending{fill:#b3261e}
.line{fill:none;stroke-width:1.4;stroke-linecap:round}.p50,.answered{stroke:#2f7d53}.p99{stroke:#c98a12}.longest,.errors{stroke:#b3261e}
.key{display:inline-block;margin-right:16px;font-size:12px;color:#5b6775}.key i{display:inline-block;width:11px;height:11px;margin-right:5px;border-radius:2px;vertical-align:-1px}
`;

type Key = readonly [colour: string, name: string];

/** Renders a self-contained page, with no scripts or external resources. */
export function renderReport(report: RunReport): string {
  const axis = timeAxis(report);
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
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>${escapeHtml(report.title)}</title><style>${STYLE}</style></head>
<body>
${parts.filter((part) => part !== "").join("\n")}
</body></html>
`;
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
  const [green, amber, red] = ["#2f7d53", "#c98a12", "#b3261e"];
  const rates = legend([
    [green, "answered"],
    [red, "failed, or of unknown outcome"],
  ]);
  const latencies = legend([
    [green, "median"],
    [amber, "99th percentile"],
    [red, "longest"],
  ]);
  return [
    `<h2>Operations a second${rates}</h2>`,
    faultLabels(report.faults, axis),
    drawThroughput(report, axis),
    typeof report.loadEnd === "number"
      ? `<p>The load ended at ${Math.round(report.loadEnd / 1000)} s. After that, the run only checked what is stored.</p>`
      : "",
    `<h2>Latency${latencies}</h2>`,
    drawLatency(report, axis),
  ];
}

function legend(keys: readonly Key[]): string {
  const items = keys.map(
    ([colour, name]) => `<span class="key"><i style="background:${colour}"></i>${escapeHtml(name)}</span>`,
  );
  return items.join("");
}

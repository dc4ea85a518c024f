import { ALL_LINES, LINES } from "./latency.js";
import { escapeHtml } from "./svg.js";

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
.line{fill:none;stroke-width:1.4;stroke-linecap:round}.p50,.answered{stroke:#2f7d53}.p99{stroke:#c98a12}.longest,.errors{stroke:#b3261e}
.key{display:inline-block;margin-right:16px;font-size:12px;color:#5b6775}.key i{display:inline-block;width:11px;height:11px;margin-right:5px;border-radius:2px;vertical-align:-1px}
`;

export type Key = readonly [colour: string, name: string];

export const latencyLegend = (names = ALL_LINES): string => legend(names.map((name) => LINES[name].key));

/** Returns a page without scripts or external resources. `style` adds to the common rules. */
export function htmlPage(title: string, style: string, parts: readonly string[]): string {
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>${escapeHtml(title)}</title><style>${STYLE}${style}</style></head>
<body>
${parts.filter((part) => part !== "").join("\n")}
</body></html>
`;
}

export function legend(keys: readonly Key[]): string {
  const items = keys.map(
    ([colour, name]) => `<span class="key"><i style="background:${colour}"></i>${escapeHtml(name)}</span>`,
  );
  return items.join("");
}

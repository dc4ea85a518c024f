import { COLORS } from "./charts.js";
import { rate } from "./format.js";
import type { Results } from "./results.js";
import { rowsOf } from "./summary.js";
import type { Row } from "./summary.js";

export const CHART_TITLE = "Puts a second by the size of the value, in raftkv and in etcd";
/** The chart and the README show the puts with this many connections. */
export const CONNECTIONS = 4;

const SIDES = [
  ["raftkv", "raftkv, our client"],
  ["grpc", "raftkv, etcd's API"],
  ["etcd", "etcd"],
] as const;
const [WIDTH, TOP, LEFT, RIGHT, BAR, GAP] = [640, 84, 102, 70, 19, 16];
/** The chart has a background of its own, because a page's theme need not be that of the system. */
const STYLE = `text{font:13px system-ui,sans-serif;fill:#1f2328}.bold{font-weight:600}.paper{fill:#fff}
@media (prefers-color-scheme:dark){text{fill:#e6edf3}.paper{fill:#0d1117}}`;

export function chartedRows(results: Results): Row[] {
  return rowsOf(results).filter(({ workload }) => workload.name.endsWith(`@${CONNECTIONS}`));
}

export function sizeOf({ workload }: Row): string {
  const bytes = workload.putBytes ?? 0;
  return bytes < 1024 ? `${bytes} bytes` : `${bytes / 1024} KiB`;
}

/** Draws a group of bars for each size. The rates differ a hundredfold, so each group is scaled by etcd's rate. */
export function sizesChart(results: Results): string {
  const groups = chartedRows(results).map((row) => {
    const rates = SIDES.map(([side]) => row.cells.get(side)?.perSecond ?? 0);
    return { size: sizeOf(row), rates, base: rates.at(-1) || Math.max(1, ...rates) };
  });
  const most = Math.max(...groups.flatMap(({ base, rates }) => rates.map((each) => each / base)));
  const groupHeight = SIDES.length * BAR + GAP;
  const bars = groups.flatMap(({ base, rates, size }, group) => [
    `<text class="bold" x="16" y="${TOP + group * groupHeight + BAR + 13}">${size}</text>`,
    ...SIDES.map(([side], at) => {
      const [y, perSecond] = [TOP + group * groupHeight + at * BAR, rates[at] ?? 0];
      const width = Math.round(((WIDTH - LEFT - RIGHT) * perSecond) / base / most);
      const bar = `<rect x="${LEFT}" y="${y}" width="${width}" height="${BAR - 3}" rx="2" fill="${COLORS[side]}"/>`;
      return `${bar}<text x="${LEFT + width + 6}" y="${y + 13}">${rate(perSecond)}</text>`;
    }),
  ]);
  const legend = SIDES.map(([side, title], at) => {
    const x = LEFT + at * 160;
    return `<rect x="${x}" y="58" width="12" height="12" rx="2" fill="${COLORS[side]}"/><text x="${x + 17}" y="69">${title}</text>`;
  });
  const height = TOP + groups.length * groupHeight;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" role="img">
<title>${CHART_TITLE}</title>
<style>${STYLE}</style>
<rect class="paper" width="${WIDTH}" height="${height}" rx="6"/>
<text class="bold" x="16" y="24">${CHART_TITLE}</text>
<text x="16" y="43">${CONNECTIONS} connections, medians of ${results.settings["rounds"]} bursts of ${results.settings["seconds"]} s. Each size is scaled by etcd's rate.</text>
${[...legend, ...bars].join("\n")}
</svg>
`;
}

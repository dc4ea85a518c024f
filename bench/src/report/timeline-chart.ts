// Draws the README's picture.
import { SCENES } from "../returning/scene.js";
import type { Figures } from "../returning/scene.js";
import type { Run } from "./returning-table.js";
import { STORES } from "./sustained-table.js";

const COLORS = { raftkv: "#2f7ed8", etcd: "#d8642f" } as const;
export const CHART_TITLE = "Puts a second while a follower dies and returns, and the leader is killed";
const CHARTED_SCENE = "flood";

const [WIDTH, HEIGHT, TOP, BOTTOM, LEFT, RIGHT] = [720, 320, 78, 290, 64, 696];
/** The loader reports four times a second. Windows of two reports still show a pause of a second as zero. */
const WINDOW_REPORTS = 2;
/** The chart has a background of its own, because a page's theme need not be that of the system. */
const STYLE = `text{font:13px system-ui,sans-serif;fill:#1f2328}.bold{font-weight:600}.paper{fill:#fff}line{stroke:#8886}
@media (prefers-color-scheme:dark){text{fill:#e6edf3}.paper{fill:#0d1117}}`;

/** Returns the middle of each window, and the rate within it. */
export function ratesOver(totals: Figures["totals"]): { second: number; perSecond: number }[] {
  const edges = totals.filter((_, at) => at % WINDOW_REPORTS === 0);
  return edges.slice(1).map((to, at) => {
    const from = edges[at] ?? to;
    return {
      second: (from.second + to.second) / 2,
      perSecond: (to.puts - from.puts) / (to.second - from.second),
    };
  });
}

export function timelineChart(runs: readonly Run[]): string {
  const { at } = SCENES[CHARTED_SCENE];
  const series = STORES.map(([name, store]) => {
    const run = runs.find(({ scene, side }) => scene === CHARTED_SCENE && side === name);
    return { store, rates: ratesOver(run?.totals ?? []) };
  });
  const most = Math.max(1, ...series.flatMap(({ rates }) => rates.map(({ perSecond }) => perSecond)));
  const unit = 10 ** Math.floor(Math.log10(most / 5));
  const step = unit * ([1, 2, 5].find((factor) => 5 * factor * unit >= most) ?? 10);
  const ticks = (every: number, last: number): number[] =>
    Array.from({ length: Math.floor(last / every) + 1 }, (_, index) => index * every);
  const xOf = (second: number): number => Math.round(LEFT + ((RIGHT - LEFT) * second) / at.end);
  const yOf = (perSecond: number): number => Math.round(BOTTOM - ((BOTTOM - TOP) * perSecond) / most);
  const events = { "follower killed": at.kill, restarted: at.start, "leader killed": at.secondKill };
  const parts = [
    ...ticks(step, most).flatMap((tick) => [
      `<line x1="${LEFT}" x2="${RIGHT}" y1="${yOf(tick)}" y2="${yOf(tick)}"/>`,
      `<text x="${LEFT - 8}" y="${yOf(tick) + 4}" text-anchor="end">${tick.toLocaleString("en-US")}</text>`,
    ]),
    ...ticks(10, at.end).map(
      (tick) => `<text x="${xOf(tick)}" y="${BOTTOM + 19}" text-anchor="middle">${tick} s</text>`,
    ),
    ...Object.entries(events).flatMap(([event, second]) => [
      `<line x1="${xOf(second)}" x2="${xOf(second)}" y1="${TOP - 6}" y2="${BOTTOM}" stroke-width="2" stroke-dasharray="4"/>`,
      `<text x="${xOf(second)}" y="${TOP - 11}" text-anchor="middle">${event}</text>`,
    ]),
    ...series.flatMap(({ rates, store }, index) => [
      `<polyline fill="none" stroke="${COLORS[store]}" stroke-width="2" stroke-linejoin="round" points="${rates.map(({ perSecond, second }) => `${xOf(second)},${yOf(perSecond)}`).join(" ")}"/>`,
      `<rect x="${16 + 80 * index}" y="34" width="12" height="12" rx="2" fill="${COLORS[store]}"/>`,
      `<text x="${33 + 80 * index}" y="45">${store}</text>`,
    ]),
  ];
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${HEIGHT}" viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img">
<title>${CHART_TITLE}</title>
<style>${STYLE}</style>
<rect class="paper" width="${WIDTH}" height="${HEIGHT}" rx="6"/>
<text class="bold" x="16" y="24">${CHART_TITLE}</text>
${parts.join("\n")}
</svg>
`;
}

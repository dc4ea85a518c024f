import { MEASURES } from "./measures.js";
import type { Curve } from "./measures.js";

const [WIDTH, HEIGHT] = [150, 50];

export function describeCurve({ end, measure, middle }: Curve): string {
  return `${Number(middle.toPrecision(3))} to ${Number(end.toPrecision(3))} ${MEASURES[measure].unit}`.trim();
}

/** Draws one row of curves for each run. */
export function pageOf(runs: ReadonlyMap<string, readonly Curve[]>): string {
  const measures = Object.keys(MEASURES);
  const rows = [...runs].map(([name, curves]) => {
    const cells = measures.map((measure) => cellOf(curves.find((curve) => curve.measure === measure)));
    return `<tr><th>${name}</th>${cells.join("")}</tr>`;
  });
  return `<!doctype html><meta charset="utf-8"><title>raftkv: check age</title>
<style>body{font:13px system-ui;margin:24px}td,th{padding:4px}svg{display:block;background:#f3f5f7}polyline{fill:none;stroke:currentColor;stroke-width:2}.level{color:#17694a}.grows{color:#c0261b}</style>
<h1>How a node ages</h1>
<p>Each curve spans its whole run, on a scale from zero. The figures compare its middle with its end. Times are processor time.</p>
<table><tr><th></th>${measures.map((measure) => `<th>${measure}</th>`).join("")}</tr>${rows.join("\n")}</table>
`;
}

function cellOf(curve: Curve | undefined): string {
  if (curve === undefined) return "<td></td>";
  const { isLevel, values } = curve;
  const top = 1.1 * Math.max(...values);
  const points = values.map((value, at) =>
    [(WIDTH * at) / (values.length - 1), HEIGHT * (1 - value / top)].map(Math.round).join(),
  );
  const chart = `<svg width="${WIDTH}" height="${HEIGHT}"><polyline points="${points.join(" ")}"/></svg>`;
  return `<td class="${isLevel ? "level" : "grows"}">${chart}${describeCurve(curve)}${isLevel ? "" : ": grows"}</td>`;
}

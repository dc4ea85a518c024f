import { expect } from "chai";
import { headlineRow, rateRow } from "./readme.js";
import { ratesOver } from "./timeline-chart.js";

function row(better: "higher" | "lower", ours: number[], theirs: number[]): string[] {
  return headlineRow({
    title: "load",
    unit: " u",
    better,
    values: (isSide) => (isSide("etcd") ? theirs : ours),
  });
}

describe("the README's figures", () => {
  it("name a loss as they name a win", () => {
    expect(row("higher", [12_345], [5_000])).to.eql(["load", "12,300 u", "5,000 u", "raftkv, 2.5×"]);
    expect(row("lower", [12_345], [5_000]).at(-1)).to.equal("etcd, 2.5×");
    expect(row("lower", [1, 2, 900], [26]).at(-1)).to.equal("raftkv, 13×");
    expect(row("higher", [2], [26]).at(-1)).to.equal("etcd, 13×");
  });

  it("name no winner within the noise", () => {
    expect(row("higher", [105], [100]).at(-1)).to.equal("even");
  });

  it("give each store the number of connections that suits it better", () => {
    const rates = { ours: { 4: [10, 30, 31], 16: [20, 21, 99] }, etcd: { 4: [5], 16: [15] } };
    const headline = rateRow("load", (isSide, connections) =>
      rates[isSide("etcd") ? "etcd" : "ours"][connections as 4 | 16].map((perSecond) => ({ perSecond })),
    );
    expect(headlineRow(headline)).to.eql(["load", "30/s", "15/s", "raftkv, 2×"]);
  });

  it("name the mapped part of a size, and compare the whole", () => {
    const sizes = (ours: number, etcd: number) => (isSide: (side: "etcd") => boolean) => [
      isSide("etcd") ? etcd : ours,
    ];
    const headline = { title: "size", unit: " MiB", values: sizes(200, 100), mapped: sizes(150, 10) };
    expect(headlineRow({ ...headline, better: "lower" })).to.eql([
      "size",
      "200 MiB (150 mapped)",
      "100 MiB (10 mapped)",
      "etcd, 2×",
    ]);
  });

  it("are refused if a store has none", () => {
    expect(() => row("higher", [1], [])).to.throw('lack "load" of etcd');
  });

  it("draw a pause as zero, and a late report as no peak", () => {
    const puts = [0, 25, 50, 50, 50, 75, 150];
    const totals = [0, 0.25, 0.5, 0.75, 1, 1.25, 2].map((second, at) => ({ second, puts: puts[at] ?? 0 }));
    expect(ratesOver(totals).map(({ perSecond }) => perSecond)).to.eql([100, 0, 100]);
  });
});

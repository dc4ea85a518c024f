import { expect } from "chai";
import { headlineRow } from "./readme.js";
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

  it("are refused if a store has none", () => {
    expect(() => row("higher", [1], [])).to.throw('lack "load" of etcd');
  });

  it("draw a pause as zero, and a late report as no peak", () => {
    const puts = [0, 25, 50, 50, 50, 75, 150];
    const totals = [0, 0.25, 0.5, 0.75, 1, 1.25, 2].map((second, at) => ({ second, puts: puts[at] ?? 0 }));
    expect(ratesOver(totals).map(({ perSecond }) => perSecond)).to.eql([100, 0, 100]);
  });
});

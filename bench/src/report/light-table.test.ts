import { expect } from "chai";
import { lightTable } from "./light-table.js";
import type { Figures, LightResults } from "./light-table.js";

const ETCD = { name: "etcd", title: "etcd 3" } as const;
const ON_24 = { name: "raftkv", title: "on 24" } as const;
const ON_20 = { name: "raftkv", title: "on 20" } as const;

/** Returns the table of a run in which each contestant has the given samples. */
function tableOf(...entries: [LightResults["contestants"][number], Figures[]][]) {
  return lightTable({
    at: "2026-01-02T00:00:00.000Z",
    commit: "abc",
    machine: { cpu: "x", cores: 2, memoryBytes: 0, kernel: "6", node: "20", loadBefore: 0 },
    rounds: 3,
    quick: false,
    kubernetes: null,
    failures: [],
    contestants: entries.map(([contestant]) => contestant),
    samples: entries.flatMap(([, rounds], contestant) =>
      rounds.map((figures, round) => ({ contestant, round, figures })),
    ),
  });
}

describe("The table of light loads", () => {
  it("shows the median, the range and each build's ratio to etcd, for the measured figures only", () => {
    const table = tableOf(
      [ETCD, [{ idleCpu: 1 }, { idleCpu: 9 }, { idleCpu: 2 }]],
      [ON_24, [{ idleCpu: 0.5 }, { idleCpu: 1.5 }]],
      [ON_20, [{ idleCpu: 64 }]],
    );
    expect(table.head).to.deep.equal(["load", "etcd 3", "on 24", "ratio", "on 20", "ratio"]);
    expect(table.rows).to.deep.equal([
      ["idle for 30 s: CPU, s", "2.00 (1.00–9.00)", "1.00 (0.50–1.50)", "0.50 ×", "64", "32.0 ×"],
    ]);
  });

  it("compares the command with a bare start of the same Node.js", () => {
    const { rows } = tableOf(
      [ON_24, [{ commandMs: 120, bareMs: 40 }]],
      [ON_20, [{ commandMs: 1_200, bareMs: 60 }]],
    );
    expect(rows.map((row) => row.slice(1))).to.deep.equal([
      ["120", "3.00 × bare", "1,200", "20.0 × bare"],
      ["40", "", "60", ""],
    ]);
  });

  it("gives no ratio where either side lacks the figure", () => {
    const { rows } = tableOf([ETCD, [{ idleMemory: 37 }]], [ON_24, [{ start: 4 }]]);
    expect(rows.map((row) => row.slice(1))).to.deep.equal([
      ["37", "", ""],
      ["", "4.0", ""],
    ]);
  });
});

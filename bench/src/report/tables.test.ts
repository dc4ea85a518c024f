import { expect } from "chai";
import { heavySection, withSection } from "./page.js";
import { RESULTS_FORMAT } from "./results.js";
import type { Measurement, Results } from "./results.js";
import { memoryTable, speedTable } from "./tables.js";

const measurement = (round: number, side: Measurement["side"], perSecond: number): Measurement => ({
  round,
  side,
  workload: "put-64",
  operations: perSecond,
  seconds: 1,
  perSecond,
  percentiles: [
    [50, 1_000],
    [99, 5_000],
  ],
  sendLagMicros: 0,
  errors: {},
  share: null,
  loaderCpuSeconds: 0.1,
  servers: {
    cpuSeconds: 1,
    peakResidentBytes: round * 1024 * 1024,
    mappedBytes: 0,
    writtenBytes: 0,
    fsyncs: [1, 1, 1],
    lagMicros: null,
  },
  synced: side === "raftkv",
});

const side = { version: "1", connections: 8 };
const RESULTS: Results = {
  format: RESULTS_FORMAT,
  at: "2026-01-02T00:00:00.000Z",
  commit: "abc",
  machine: { cpu: "x", cores: 2, memoryBytes: 0, kernel: "6", node: "20", loadBefore: 0 },
  settings: { rounds: 3, seconds: 1, quick: false },
  diskSyncsPerSecond: [100, 300, 200],
  sides: [
    { name: "etcd", title: "etcd", ...side },
    { name: "raftkv", title: "raftkv", ...side },
  ],
  workloads: [
    {
      name: "put-64",
      title: "put, 64 clients",
      unit: "puts",
      clients: 64,
      putBytes: 256,
      countsMemory: true,
    },
  ],
  measurements: [10, 1_000, 400].flatMap((rate, index) => [
    measurement(index + 1, "etcd", rate),
    measurement(index + 1, "raftkv", rate * 5),
  ]),
};

describe("Tables of the benchmark", () => {
  it("show medians of the rounds, their ratio, and mark what was not synced", () => {
    expect(speedTable(RESULTS)).to.deep.include({
      head: ["workload", "etcd", "raftkv", "raftkv : etcd"],
      rows: [["put, 64 clients", "400 NOT SYNCED", "2,000", "5.00 ×"]],
    });
  });

  it("divide the medians, and show how far the rounds went apart", () => {
    const rates = [
      [100, 600],
      [1_000, 4_000],
      [2_000, 10_000],
    ];
    const measurements = rates.flatMap(([etcd = 0, raftkv = 0], index) => [
      measurement(index + 1, "etcd", etcd),
      measurement(index + 1, "raftkv", raftkv),
    ]);
    const [row] = speedTable({ ...RESULTS, measurements }).rows;
    expect(row).to.deep.equal(["put, 64 clients", "1,000 NOT SYNCED", "4,000", "4.00 × (4.00 to 6.00)"]);
  });

  it("show the largest node of any round", () => {
    expect(memoryTable(RESULTS).rows[0]).to.deep.equal(["etcd", "1", "3 MiB", "1.00 ×"]);
  });
});

describe("The performance page", () => {
  it("shows our client and etcd's API in one row, each with its ratio to etcd", () => {
    const measurements = [
      measurement(1, "etcd", 100),
      measurement(1, "raftkv", 500),
      measurement(1, "grpc", 50),
    ];
    const sides = [...RESULTS.sides, { name: "grpc", title: "grpc", ...side } as const];
    expect(heavySection({ ...RESULTS, sides, measurements }).split("\n")[2]).to.equal(
      "| put, 64 clients | 100 NOT SYNCED | 500 | 5.00 × | 50.0 NOT SYNCED | 0.50 × | 1.00 / 1.00 / 1.00 | 5.00 / 5.00 / 5.00 |",
    );
  });

  it("changes only between the marks of a section, and rejects a page without them", () => {
    const page = "top <!-- a:begin -->old<!-- a:end --> <!-- b:begin -->kept<!-- b:end -->";
    expect(withSection(page, "a", "new")).to.equal(page.replace("old", "\n\nnew\n\n"));
    expect(() => withSection(page, "c", "new")).to.throw("<!-- c:begin -->");
  });
});

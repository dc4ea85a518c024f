import { expect } from "chai";
import { buildRecorder } from "./recorder.js";
import { readSurface } from "./surface.js";

const NO_TLS = "the simulated network has no TLS";
/** What no workload can use, and why. */
const EXEMPT: Readonly<Record<string, string>> = {
  "ConnectOptions.tls": NO_TLS,
  "TlsOptions.ca": NO_TLS,
  "TlsOptions.cert": NO_TLS,
  "TlsOptions.key": NO_TLS,
  "TlsOptions.rejectUnauthorized": NO_TLS,
  "TlsOptions.serverName": NO_TLS,
};

/**
 * The workload and faults of each run, and its wait for another turn, which is short if the run is cheap or often misses
 * a call. A workload runs alone, so that a missed call costs only its time again.
 */
const RUNS = [
  ["history", "none", 2],
  ["past", "none", 5],
  ["retention", "none", 5],
  ["users", "none", 2],
  ["quotas", "none", 5],
  ["mirror", "leases,transfer", 5],
  ["consumer", "wipe", 10],
  ["keeper", "none", 10],
  ["lock", "none", 5],
  ["holders", "none", 5],
  ["sharing", "none", 5],
  ["registry", "none", 5],
  ["appender", "none", 3],
  ["stream", "member", 10],
  ["queue", "none", 20],
  ["ordered-jobs", "none", 10],
] as const;
/** Every change of the code gives the seeds other runs, so there are far more of them than are usually needed. */
const SEEDS_MAX = 150;

describe("The simulated workloads", () => {
  let names: string[];
  let unused: string[];

  before(async function () {
    const { calls, options, owners } = readSurface();
    const recorder = await buildRecorder(owners);
    unused = names = [...calls, ...options.keys()];
    const runs = RUNS.map(([workload, faults, wait]) => ({
      workloads: [workload],
      faults: faults.split(","),
      wait,
      turn: 0,
    }));
    for (let seed = 1; seed <= SEEDS_MAX && unused.some((name) => !(name in EXEMPT)); seed += 1) {
      const run = runs.reduce((best, one) => (one.turn < best.turn ? one : best));
      const { failure } = await recorder.run(seed, { ...run, isBrief: true });
      expect(failure, `seed ${seed} with ${run.workloads.join()}`).to.equal(null);
      const uses = recorder.uses();
      const left = unused.filter((name) => ![...(options.get(name) ?? [name])].some((use) => uses.has(use)));
      // A run that has shown nothing new is less likely to be the one that lacks something.
      run.turn += run.wait * (left.length < unused.length ? 1 : 2);
      unused = left;
    }
  });

  it("are held against the calls, options and permissions that the client declares", () => {
    expect(names).to.include.members([
      "Client.touch",
      "Stm.put",
      "put",
      "PutFields.keepTtl",
      'Auth.allow(access)="append"',
    ]);
  });

  it("use every call and option of the client", () => {
    const missing = unused.filter((name) => !(name in EXEMPT));
    expect(missing, `no workload uses ${missing.join(", ")}`).to.deep.equal([]);
  });

  it("have no exemption for something that they use, or that is gone", () => {
    expect(Object.keys(EXEMPT).filter((name) => !unused.includes(name))).to.deep.equal([]);
  });
});

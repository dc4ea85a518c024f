import { assert } from "chai";
import { RaftKvError } from "@raftkv/client";
import { Load } from "../load.js";
import type { Recorded } from "../run.js";
import { set } from "../workloads/set.js";
import { whyHopeless } from "./overload.js";
import { markOf, judgeRun } from "./verdict.js";

const KILL = { kind: "kill", label: "kill -9 of n1", start: 5_000, end: 6_000, hadEffect: true };

/** Returns a one-minute run with a single operation, which fails if `wasRefused` is set. */
async function recorded(wasRefused: boolean, changes: Partial<Recorded> = {}): Promise<Recorded> {
  const load = new Load(() => [], performance.now() - 60_000);
  await load.ask("register", load.newProcess(), { op: "write", key: "k", value: 1 }, async () => {
    if (wasRefused) throw new RaftKvError("UNAVAILABLE", "not now");
    return {};
  });
  return {
    dir: "",
    load,
    workloads: [],
    nemeses: ["kill"],
    faults: [KILL],
    hopeless: null,
    unrest: [],
    standstills: [],
    starvedShare: 0,
    longestPauseMs: 0,
    story: [],
    notices: [],
    loadedMs: 60_000,
    settings: {},
    findings: [],
    hashes: {},
    ...changes,
  };
}

function verdictOf(run: Recorded) {
  const chosen = { timeMs: 60_000, workloads: [], nemeses: ["kill"], seed: 1, nodes: 3 };
  const { verdict } = judgeRun(run, { ...chosen, pauseMs: 0, floor: 0, out: "" });
  assert.equal(verdict.ok, verdict.findings.length === 0);
  return verdict;
}

const findingsOf = (run: Recorded) => verdictOf(run).findings;

describe("the verdict of a run", () => {
  it("is a pass when its faults met something, and nothing was refused or late", async () => {
    assert.deepEqual(findingsOf(await recorded(false)), []);
  });

  it("is none when a healthy cluster refused something; a standstill of the clients explains it", async () => {
    assert.match(findingsOf(await recorded(true)).join(), /^a healthy cluster refused operations: 1;/);
    const standstills = [{ start: 58_000, end: 59_000 }];
    assert.deepEqual(findingsOf(await recorded(true, { standstills })), []);
  });

  it("names an overloaded machine beside refusals, which neither excuses them nor fails a run", async () => {
    const starved = { starvedShare: 0.8 };
    assert.match(findingsOf(await recorded(true, starved)).join(), /^a healthy .*overloaded: .* 80%/);
    assert.lengthOf(findingsOf(await recorded(true, { starvedShare: 0.5 })), 1);
    assert.deepEqual(findingsOf(await recorded(false, starved)), []);
    const findings = ["the replicas differ"];
    assert.deepEqual(findingsOf(await recorded(false, { ...starved, findings })), findings);
  });

  it("is undecided, with the cause, if the run was given up or starved, unless something was broken", async () => {
    const undecided = async (wasRefused: boolean, changes: Partial<Recorded>) =>
      verdictOf(await recorded(wasRefused, changes)).undecided;
    const hopeless = whyHopeless(0.9, "no fault had struck", 90_000) ?? "";
    assert.match(hopeless, /^this machine is overloaded: no fault had struck after 90 s/);
    assert.isNull(whyHopeless(0.1, "no fault had struck", 90_000));
    assert.isNotNull(whyHopeless(0.5, "no fault had struck", 90_000));
    assert.isNull(whyHopeless(0.5, "the run was not over", 90_000));
    assert.deepEqual(findingsOf(await recorded(false, { hopeless, faults: [] })), [hopeless]);
    assert.equal(await undecided(false, { hopeless }), hopeless);
    assert.match((await undecided(true, { starvedShare: 0.8 })) ?? "", /overloaded/);
    assert.equal(
      await undecided(false, { hopeless, workloads: [set] }),
      hopeless,
      "a workload without answers",
    );
    const { workloads } = verdictOf(await recorded(false, { hopeless, workloads: [set] }));
    assert.deepEqual(workloads.map(markOf), ["not judged:"]);
    assert.isNull(await undecided(true, {}));
    assert.isNull(await undecided(false, { hopeless, findings: ["the replicas differ"] }));
  });

  it("is none when a kind of fault never met anything, unless the run was broken off", async () => {
    const idle = { ...KILL, hadEffect: false };
    const faults = [idle, idle, idle];
    assert.deepEqual(findingsOf(await recorded(false, { faults })), [
      "nothing was tested: kill had no effect, 0 of 3",
    ]);
    assert.deepEqual(findingsOf(await recorded(false, { faults, findings: ["given up"] })), ["given up"]);
  });

  it("counts a lost write once, and claims no count without the final reads", async () => {
    const run = await recorded(false, { workloads: [set], hashes: { n1: "" } });
    const read = (values: number[]) =>
      run.load.ask("set", 1, { op: "members", key: "s" }, async () => ({ values }));
    for (const value of [1, 2])
      await run.load.ask("set", 1, { op: "add", key: "s", value }, async () => ({}));
    await read([1, 2]);
    assert.equal(verdictOf(run).lostWrites, 0);
    assert.isNull(verdictOf({ ...run, hashes: {} }).lostWrites);
    await read([1]);
    await read([]);
    assert.equal(verdictOf(run).lostWrites, 2);
  });

  it("is none when a call ended long after its deadline", async () => {
    const run = await recorded(false);
    run.load.deadlines.overdue.push({ name: "put", timeoutMs: 3_000, dueMs: 10_000, endMs: 20_000 });
    assert.match(findingsOf(run).join(), /^calls that ended long after their deadline: 1;/);
  });
});

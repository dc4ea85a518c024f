import { failure } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { entryName, Layout } from "../../../dist/queue/layout.js";
import type { Step } from "../../../dist/queue/worker/batcher.js";
import { ClaimedJobs } from "../../../dist/queue/worker/claimed-jobs.js";

// Workers compete for a queue's jobs ("entries") by writing claims, and the first claim on an entry's version wins.
// `ClaimedJobs` tracks one worker's claims. `claim` writes one, while `claimed`, `changed` and `delayed` pass on what
// the worker's watch has seen. `deleteSpent` deletes the claims that are no longer needed.

const ROOT = "queues/q/v1/";
const REVISION = 5;

function entryNamed(name: string) {
  return { name, revision: REVISION, version: `${name} ${REVISION}`, value: new Uint8Array() };
}

const ENTRY = entryNamed(entryName(1, 1, "0".repeat(16)));
const OWN_CLAIM = { key: `${ROOT}claim/own/1`, epoch: "own", versions: [ENTRY.version] };
const RIVAL_CLAIM = { key: `${ROOT}claim/rival/1`, epoch: "rival", versions: [ENTRY.version] };

/** Returns the `ClaimedJobs` of the worker "own". `events` records its writes, and what became of its entries. */
function setUp() {
  const events: string[] = [];
  const steps: Step[] = [];
  let refusal: Error | null = null;
  const batcher = {
    async commit(step: Step) {
      if (refusal !== null) throw refusal;
      steps.push(step);
      const { op } = step.operation;
      events.push(op.kind === "put" ? `put ${Buffer.from(op.key).toString().slice(ROOT.length)}` : op.kind);
      return { kind: "txn", succeeded: true, results: [] } as const;
    },
  };
  function onWon(_entry: unknown, isHeldBack: boolean) {
    events.push(isHeldBack ? "held back" : "won");
    return { entryGone: () => events.push("gone") };
  }
  const context = { layout: new Layout("q"), clock: { shownMs: 0 } };
  const jobs = new ClaimedJobs(context, "own", batcher, onWon);
  return {
    jobs,
    events,
    steps,
    claim: (...entries: (typeof ENTRY)[]) => jobs.claim(entries, () => false),
    refuseWritesWith: (error: Error) => void (refusal = error),
  };
}

describe("ClaimedJobs", () => {
  it("claims an entry once, and several with one key", async () => {
    const { claim, events, jobs } = setUp();
    await claim(ENTRY, entryNamed(`${ENTRY.name}+`));
    await claim(ENTRY);
    expect(events).to.deep.equal(["put claim/own/1"]);
    expect(jobs.undecided).to.equal(2);
  });

  it("wins with the first claim on the entry's version, and holds it until a later change", async () => {
    const { claim, events, jobs } = setUp();
    await claim(ENTRY);
    jobs.claimed({ ...RIVAL_CLAIM, versions: [`${ENTRY.name} ${REVISION - 1}`] });
    jobs.claimed(OWN_CLAIM);
    jobs.claimed(RIVAL_CLAIM);
    jobs.changed(ENTRY.name, REVISION);
    await jobs.deleteSpent();
    expect(jobs.has(ENTRY)).to.equal(true);
    expect(jobs).to.include({ isEmpty: false, undecided: 0 });

    jobs.changed(ENTRY.name, REVISION + 1);
    await jobs.deleteSpent();
    expect(events).to.deep.equal(["put claim/own/1", "won", "gone", "delete"]);
    expect(jobs.isEmpty).to.equal(true);
  });

  it("loses to an earlier claim, and deletes its own again if a late copy arrives", async () => {
    const { claim, events, jobs } = setUp();
    await claim(ENTRY);
    // `spread(2)` is the number of jobs among which the worker picks two. After a loss, it is at least 64.
    expect(jobs.contention.spread(2)).to.equal(2);
    jobs.claimed(RIVAL_CLAIM);
    await jobs.deleteSpent();
    jobs.claimed(OWN_CLAIM);
    await jobs.deleteSpent();
    expect(events).to.deep.equal(["put claim/own/1", "delete", "delete"]);
    expect(jobs.undecided).to.equal(0);
    expect(jobs.contention.spread(2)).to.equal(64);
  });

  for (const { delayedAt, outcome } of [
    { delayedAt: REVISION, outcome: "won" },
    { delayedAt: REVISION + 1, outcome: "held back" },
  ])
    it(`reports an entry of revision ${REVISION} as ${outcome} after a delay at revision ${delayedAt} (C21)`, async () => {
      const { claim, events, jobs } = setUp();
      await claim(ENTRY);
      jobs.delayed(ENTRY.name, delayedAt);
      jobs.claimed(OWN_CLAIM);
      expect(events).to.deep.equal(["put claim/own/1", outcome]);
    });

  it("gives up only the entries of a claim that met an outage, and passes a refusal on", async () => {
    const { claim, jobs, refuseWritesWith } = setUp();
    await claim(ENTRY);
    refuseWritesWith(new RaftKvError("UNAVAILABLE", ""));
    await claim(entryNamed("other"));
    expect(jobs.entries()).to.deep.equal([ENTRY]);
    expect(jobs.undecided).to.equal(1);

    const denied = new RaftKvError("PERMISSION_DENIED", "");
    refuseWritesWith(denied);
    expect(await failure(claim(entryNamed("other")))).to.equal(denied);
  });

  it("lets a claim be dropped only while the worker drains, and only if it was never applied", async () => {
    const { jobs, steps } = setUp();
    let isDraining = false;
    await jobs.claim([ENTRY], () => isDraining);
    const isNeedless = ({ mayHaveBeenApplied = false }) => steps[0]?.isNeedless?.(mayHaveBeenApplied);
    expect(isNeedless({ mayHaveBeenApplied: false })).to.equal(false);
    isDraining = true;
    expect(isNeedless({ mayHaveBeenApplied: false })).to.equal(true);
    expect(isNeedless({ mayHaveBeenApplied: true })).to.equal(false);
  });

  it("keeps a won entry against a later claim while another entry is undecided", async () => {
    const { claim, jobs } = setUp();
    await claim(ENTRY);
    await claim(entryNamed("undecided"));
    jobs.claimed(OWN_CLAIM);
    jobs.claimed(RIVAL_CLAIM);
    expect(jobs.has(ENTRY)).to.equal(true);
  });

  it("ignores what happens to entries that it has not claimed", async () => {
    const { claim, jobs } = setUp();
    await claim(ENTRY);
    const { name, version } = entryNamed("foreign");
    jobs.claimed({ ...RIVAL_CLAIM, versions: [version] });
    jobs.delayed(name, REVISION + 1);
    jobs.changed(name, REVISION + 1);
    expect(jobs.undecided).to.equal(1);
  });
});

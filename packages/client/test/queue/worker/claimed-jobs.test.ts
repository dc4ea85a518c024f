import { failure } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { entryName } from "../../../dist/queue/layout.js";
import { ClaimedJobs } from "../../../dist/queue/worker/claimed-jobs.js";

// Workers compete for a queue's jobs ("entries") by writing claims, and the first claim on an entry's version wins.
// `ClaimedJobs` tracks one worker's claims. `claim` writes one, while `claimed`, `changed` and `delayed` pass on what
// the worker's watch has seen. `deleteSpent` deletes the claims that are no longer needed.

const entryNamed = (name: string) => ({ name, revision: 5, version: `${name} 5`, value: new Uint8Array() });
const ENTRY = entryNamed(entryName(1, 1, "0".repeat(16)));
const OWN = { key: "claim/own/1", epoch: "own", versions: [ENTRY.version] };
const RIVAL = { ...OWN, key: "claim/rival/1", epoch: "rival" };

describe("ClaimedJobs", () => {
  let jobs: ClaimedJobs;
  // The key of each written claim, "delete" for each deleted one, and what became of the entry.
  let events: string[];
  let refusal: Error | null;
  const claim = (entries = [ENTRY]) => jobs.claim(entries, () => false);
  beforeEach(() => {
    [events, refusal] = [[], null];
    const commit = async ({
      operation: { op },
    }: {
      operation: { op: { kind: string; key: Uint8Array } };
    }) => {
      if (refusal !== null) throw refusal;
      events.push(op.kind === "put" ? Buffer.from(op.key).toString() : op.kind);
    };
    jobs = new ClaimedJobs(
      { layout: { claim: "claim/", claimed: "claimed/" }, clock: { shownMs: 0 } } as never,
      "own",
      { commit } as never,
      (_, isHeldBack) => {
        events.push(isHeldBack ? "held back" : "won");
        return { entryGone: () => events.push("gone") } as never;
      },
    );
  });

  it("claims an entry once, and reserved ones apart from plain ones (C17)", async () => {
    // A "+" reserves an entry for workers newer than 0.3.0. Claims on such entries go under "claimed/".
    await claim([ENTRY, entryNamed(`${ENTRY.name}+`)]);
    await claim();
    expect([events, jobs.undecided]).to.deep.equal([["claimed/own/1", "claim/own/2"], 2]);
  });

  it("wins with the first claim on the entry's version, and holds it until a later change", async () => {
    await claim();
    for (const seen of [{ ...RIVAL, versions: [`${ENTRY.name} 4`] }, OWN, RIVAL]) jobs.claimed(seen);
    jobs.changed(ENTRY.name, 5);
    await jobs.deleteSpent();
    expect([jobs.has(ENTRY), jobs.isEmpty, jobs.undecided]).to.deep.equal([true, false, 0]);
    jobs.changed(ENTRY.name, 6);
    await jobs.deleteSpent();
    expect([events, jobs.isEmpty]).to.deep.equal([[OWN.key, "won", "gone", "delete"], true]);
  });

  it("loses to an earlier claim, and deletes its own again if a late copy arrives", async () => {
    await claim();
    // `spread(2)` is the number of jobs among which the worker picks two. After a loss, it is at least 64.
    expect(jobs.contention.spread(2)).to.equal(2);
    for (const seen of [RIVAL, OWN]) {
      jobs.claimed(seen);
      await jobs.deleteSpent();
    }
    expect([events, jobs.undecided, jobs.contention.spread(2)]).to.deep.equal([
      [OWN.key, "delete", "delete"],
      0,
      64,
    ]);
  });

  for (const [revision, outcome] of [
    [5, "won"],
    [6, "held back"],
  ] as const)
    it(`reports an entry of revision 5 as ${outcome} after a delay at revision ${revision} (C21)`, async () => {
      await claim();
      jobs.delayed(ENTRY.name, revision);
      jobs.claimed(OWN);
      expect(events).to.deep.equal([OWN.key, outcome]);
    });

  it("gives up only the entries of a claim that met an outage, and passes a refusal on", async () => {
    await claim();
    refusal = new RaftKvError("UNAVAILABLE", "");
    await claim([entryNamed("other")]);
    expect([jobs.entries(), jobs.undecided]).to.deep.equal([[ENTRY], 1]);
    refusal = new RaftKvError("PERMISSION_DENIED", "");
    expect(await failure(claim([entryNamed("other")]))).to.equal(refusal);
  });
});

import { expect } from "chai";
import { Claims, claimedAtMsOf, readVersions } from "../../dist/queue/claims.js";
import { Layout } from "../../dist/queue/layout.js";
import { fakeCluster } from "../support/fake-cluster.js";
import { withFakeNodes } from "../support/help.js";

// `Claims` mirrors the keys by which workers agree on who runs a job. A claim lists "versions", each the name of a
// job's key with its revision, and the oldest claim holds a version. An "epoch" is a worker under one lease.

const LAYOUT = new Layout("q");

function setUp() {
  const claims = new Claims(LAYOUT, 1, []);
  return {
    claims,
    put: (key: string, text = "") => claims.apply(key, { value: Buffer.from(text), createRevision: 1 }),
    remove: (key: string) => claims.apply(key, null),
  };
}

describe("Claims (C15)", () => {
  it("reads the epoch and the versions of both kinds of claim", () => {
    for (const prefix of [LAYOUT.claim, LAYOUT.claimed]) {
      const key = `${prefix}epoch/7`;
      expect(setUp().put(key, "a 1\nb 2")).to.deep.equal({ key, epoch: "epoch", versions: ["a 1", "b 2"] });
    }
  });

  it("gives a version to the oldest claim that still exists", () => {
    const { claims, put, remove } = setUp();
    const [olderKey, newerKey] = [`${LAYOUT.claim}older/1`, `${LAYOUT.claim}newer/1`];
    put(olderKey, "a 1");
    put(newerKey, "a 1");
    expect(claims.holderOf("a 1")?.epoch).to.equal("older");
    remove(olderKey);
    expect(claims.holderOf("a 1")?.epoch).to.equal("newer");
    remove(newerKey);
    expect(claims.holderOf("a 1")).to.equal(null);
    expect([...claims.all()]).to.deep.equal([]);
  });

  it("ranks the claims that it reads by their revisions, and not by their keys", () => {
    const claimOf = (epoch: string, createRevision: number) => ({
      key: `${LAYOUT.claim}${epoch}/1`,
      value: Buffer.from("a 1"),
      createRevision,
    });
    const claims = new Claims(LAYOUT, 9, [claimOf("a", 7), claimOf("b", 5), claimOf("c", 6)]);
    expect(claims.holderOf("a 1")?.epoch).to.equal("b");
    expect([...claims.all()].map(({ epoch }) => epoch)).to.deep.equal(["b", "c", "a"]);
  });

  it("does not take a claim that is written again for a new one", () => {
    const { claims, put } = setUp();
    put(`${LAYOUT.claimer}epoch`);
    put(`${LAYOUT.claim}epoch/1`, "a 1");
    expect(put(`${LAYOUT.claim}epoch/1`, "a 1")).to.equal(null);
    expect(claims.heldByLiveEpochs()).to.deep.equal(["a 1"]);
  });

  it("counts an epoch and its jobs as live only while its key exists", () => {
    const { claims, put, remove } = setUp();
    put(`${LAYOUT.claimer}epoch`, "host:1");
    put(`${LAYOUT.claim}epoch/1`, "a 1");
    expect(claims.heldByLiveEpochs()).to.deep.equal(["a 1"]);
    remove(`${LAYOUT.claimer}epoch`);
    expect(claims.heldByLiveEpochs()).to.deep.equal([]);
    expect(claims.workers).to.equal(0);
  });

  it("names an epoch's worker, unless it is unknown", () => {
    const { claims, put } = setUp();
    put(`${LAYOUT.claimer}current`, "host:1");
    expect(["current", "unknown"].map((epoch) => claims.workerOf(epoch))).to.deep.equal(["host:1", null]);
  });

  it("follows the pause, and ignores the queue's other keys", () => {
    const { claims, put, remove } = setUp();
    put(`${LAYOUT.due}entry`, "job");
    expect(claims).to.include({ isPaused: false, workers: 0 });
    put(LAYOUT.paused);
    expect(claims).to.include({ isPaused: true, workers: 0 });
    remove(LAYOUT.paused);
    expect(claims.isPaused).to.equal(false);
  });
});

describe("claimedAtMsOf", () => {
  it("reads a time in microseconds from a claim's key", () => {
    const nowMs = Date.UTC(2030, 0);
    const key = `${LAYOUT.claim}epoch/${nowMs * 1000 + 1}`;
    expect(claimedAtMsOf({ key, epoch: "epoch", versions: [] })).to.equal(nowMs);
  });
});

describe("readVersions", () => {
  withFakeNodes();

  it("leaves out the jobs that were deleted or rewritten", async () => {
    const client = await (await fakeCluster()).connect();
    const versions = ["deleted 1"];
    for (const name of ["rewritten", "unchanged"])
      versions.push(`${name} ${(await client.put(LAYOUT.due + name, "")).revision}`);
    await client.put(`${LAYOUT.due}rewritten`, "");
    const entries = await readVersions({ client, layout: LAYOUT, stm: { prefix: "" } }, versions, {});
    expect(entries.map(({ version }) => version)).to.deep.equal(versions.slice(2));
  });
});

import { expect } from "chai";
import type { Checkpoint } from "@raftkv/store";
import { failure } from "@raftkv/kit";
import { changedHead, originOf } from "../../../dist/group/snapshot/restored-head.js";

// A snapshot's "head" is its checkpoint: the revision, the compaction floor and the state machine's tables.
// `changedHead` adapts it for a restored cluster, and `originOf` has the fingerprint by which founders check that they
// were restored alike. `isHeld` means that expiry is suspended.

const state = new Map(["sessions", "session-owners", "leases"].map((name) => [name, Buffer.alloc(0)]));
const HEAD: Checkpoint = {
  index: 1,
  term: 1,
  keys: 0,
  collected: 0,
  generation: 1,
  revision: 10,
  floor: 3,
  state,
};
const bumped = (bumpRevision: number, markCompacted = false) =>
  changedHead(HEAD, { bumpRevision, markCompacted });

describe("changedHead (R23)", () => {
  it("keeps leases and drops sessions", async () => {
    expect((await bumped(0)).state).to.have.keys("leases");
  });

  it("raises the floor only on request", async () => {
    expect(await bumped(5)).to.include({ revision: 15, floor: 3 });
    expect(await bumped(5, true)).to.include({ revision: 15, floor: 15 });
  });

  it("records in the state that expiry is suspended only on request", async () => {
    const stateless = { ...HEAD, state: new Map() };
    const restored = (holdExpiry: boolean) =>
      changedHead(stateless, { bumpRevision: 0, markCompacted: false, holdExpiry });
    expect((await restored(true)).state.size).to.be.above(0);
    expect((await restored(false)).state.size).to.equal(0);
  });

  it("raises the revision to at most 2^52", async () => {
    expect(await bumped(2 ** 52 - 10)).to.include({ revision: 2 ** 52 });
    expect((await failure(bumped(2 ** 52 - 9))).message).to.include("--bump-revision");
  });
});

describe("originOf", () => {
  it("tells apart the restores of one snapshot with different options", () => {
    const heads = [HEAD, { ...HEAD, floor: 4 }, { ...HEAD, revision: 11 }];
    const sources = heads.flatMap((head) =>
      [true, false].flatMap((isHeld) =>
        [true, false].map((jumps) => originOf(Buffer.from("x"), head, { isHeld, jumps }).source),
      ),
    );
    expect(new Set(sources).size).to.equal(12);
  });
});

import { expect } from "chai";
import { logIndex, serverId } from "raft-ts";
import type { InstallSnapshot } from "raft-ts";
import { SnapshotSender } from "../../../dist/group/snapshot/sender.js";
import type { SnapshotSenderOptions } from "../../../dist/group/snapshot/sender.js";
import { announcementOf, headOf } from "../../support/core-values.js";
import { readerOf, senderParts } from "./sender-parts.js";

const PEER = serverId("b");

/**
 * Builds a leader that has announced a snapshot of index 8 in term 1. Its store is at index 10. `hear` delivers a
 * follower's message. It and `tick` return the leader's reactions, such as "begin 1" for the start of stream 1.
 */
function leader(more: Partial<SnapshotSenderOptions> = {}) {
  const { done, options } = senderParts();
  const sender = new SnapshotSender({ ...options, ...more });
  const announce = (index: number, fields: Partial<InstallSnapshot> = {}) =>
    sender.announced([announcementOf(index, fields)], 0);
  function hear(kind: "fetch" | "done" | "keepLog", { term = 1, transfer = 0, next = 0, nowMs = 0 } = {}) {
    sender.received(PEER, { ...headOf(PEER, term), kind, transfer, next, afterIndex: logIndex(1) }, nowMs);
    return done();
  }
  function tick(nowMs: number) {
    sender.tick(nowMs);
    return done();
  }
  announce(8);
  return { announce, done, hear, sender, tick };
}

describe("SnapshotSender (R23)", () => {
  it("opens one stream for all fetches in the announcement's term", async () => {
    const { hear } = leader();
    expect(await hear("fetch", { term: 2 })).to.equal("");
    expect(await Promise.all([hear("fetch"), hear("fetch")])).to.deep.equal(["begin 1", ""]);
    expect(await hear("fetch")).to.equal("begin 1");
    expect(await hear("done", { transfer: 2 })).to.equal("");
    expect(await hear("done", { transfer: 1 })).to.equal("close, succeeded");
  });

  it("S22: sends records to a follower of 0.9.0, after a failed copy, and once a follower asks for them", async () => {
    const opened: string[] = [];
    const openSnapshot = async (takesFiles: boolean) => {
      opened.push(takesFiles ? "files" : "records");
      return readerOf([], takesFiles ? { fileBytes: 1 } : {});
    };
    for (const fetch of [{ next: 7 }, { transfer: 9, next: 300 }, { next: 0 }]) {
      const { hear } = leader({ openSnapshot });
      await hear("fetch", { next: 263 });
      await hear("fetch", { next: 263 });
      await hear("fetch", fetch);
      expect(opened.splice(0)).to.deep.equal(["files", "records"]);
    }
  });

  it("keeps a stream that reaches the index of a new announcement", async () => {
    const { announce, done, hear, sender } = leader();
    await hear("fetch");
    announce(10);
    announce(11, { withData: false });
    expect(await done()).to.equal("");
    announce(11);
    expect([await done(), sender.coveredFor(PEER)]).to.deep.equal(["close", 11]);
  });

  it("takes a request to keep the log as a sign of life only until it streams", async () => {
    const { hear, tick } = leader();
    await hear("keepLog", { nowMs: 5_000 });
    expect(await tick(5_000)).to.equal("");
    await hear("fetch", { nowMs: 5_000 });
    await hear("keepLog", { nowMs: 10_000 });
    expect(await tick(10_000)).to.equal("close, failed");
  });

  it("only finishes its open stream once it is deposed", async () => {
    const { hear, sender, tick } = leader();
    await hear("fetch");
    sender.notLeading();
    expect([await hear("fetch"), await tick(500)]).to.deep.equal(["", ""]);
    expect([await hear("done", { transfer: 1 }), sender.sent]).to.deep.equal(["close", 1]);
  });

  it("closes a snapshot that opens after it was deposed", async () => {
    const { hear, sender } = leader();
    const actions = hear("fetch");
    sender.notLeading();
    expect(await actions).to.equal("close");
  });

  it("reports a failure to open, unless a later announcement has come", async () => {
    const { announce, hear } = leader({ openSnapshot: () => Promise.reject(new Error("closed")) });
    const actions = hear("fetch");
    announce(9);
    expect([await actions, await hear("fetch")]).to.deep.equal(["", "failed"]);
  });
});

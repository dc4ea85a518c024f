// A commit notice gives a follower the new commit index. `CommitNotices` delays it, because the next append usually
// carries the same index.
import { expect } from "chai";
import { logIndex, serverId, term } from "raft-ts";
import type { Message } from "raft-ts";
import { until } from "@raftkv/kit";
import { CommitNotices } from "../../../dist/group/outgoing/commit-notices.js";

const SELF = serverId("a");

function notice(to: string, commitIndex: number): Message {
  return {
    kind: "commitNotice",
    from: SELF,
    to: serverId(to),
    term: term(3),
    commitIndex: logIndex(commitIndex),
  };
}

function append(to: string, end: number, commitIndex: number, inTerm = 3): Message {
  const range = { from: logIndex(1), to: logIndex(end) };
  return {
    kind: "appendRequest",
    from: SELF,
    to: serverId(to),
    term: term(inTerm),
    prevLogIndex: logIndex(0),
    prevLogTerm: term(0),
    entries: { ...range, runs: [{ term: term(inTerm), ...range }], sizes: [], configurations: [] },
    commitIndex: logIndex(commitIndex),
  };
}

function readIndex(to: string): Message {
  return {
    kind: "readIndexResponse",
    from: SELF,
    to: serverId(to),
    term: term(3),
    readRound: 1,
    bootEpoch: 1,
    readIndex: logIndex(4),
  };
}

describe("CommitNotices", () => {
  // `sift` returns the messages to send at once. `late` collects the notices that are sent after their delay.
  function notices(withReaders: readonly string[] = []) {
    const late: string[] = [];
    const target = new CommitNotices(
      (messages) => {
        for (const message of messages) if (message.kind === "commitNotice") late.push(shown(message));
      },
      (follower) => withReaders.includes(follower),
    );
    const sift = (...messages: Message[]): string[] => target.sift(messages).map(shown);
    return { late, sift };
  }
  const shown = (message: Message): string =>
    `${message.kind} to ${message.to}${"commitIndex" in message ? ` ${message.commitIndex}` : ""}`;

  it("drops a notice if an append carries its commit index, but not if it carries a lower one", async () => {
    const { late, sift } = notices();
    expect(sift(notice("b", 4), notice("c", 4))).to.deep.equal([]);
    expect(sift(append("b", 9, 4), append("c", 9, 3))).to.deep.equal([
      "appendRequest to b 4",
      "appendRequest to c 3",
    ]);
    await until("the held one to leave", () => late.length > 0);
    expect(late).to.deep.equal(["commitNotice to c 4"]);
  });

  it("sends only a follower's latest notice after the delay", async () => {
    const { late, sift } = notices();
    sift(append("b", 9, 0), notice("b", 3));
    sift(notice("b", 4));
    await until("the held one to leave", () => late.length > 0);
    expect(late).to.deep.equal(["commitNotice to b 4"]);
    sift(notice("b", 5));
    await until("the next one to leave", () => late.length > 1);
    expect(late).to.deep.equal(["commitNotice to b 4", "commitNotice to b 5"]);
  });

  it("sends each follower the notice with its own commit index", async () => {
    const { late, sift } = notices();
    sift(notice("b", 3), notice("c", 4), notice("d", 5));
    await until("the held ones to leave", () => late.length > 0);
    expect(late).to.deep.equal(["commitNotice to b 3", "commitNotice to c 4", "commitNotice to d 5"]);
  });

  it("sends a notice at once ahead of a read index, which the follower must apply (R18)", () => {
    const { late, sift } = notices();
    expect(sift(notice("b", 4), notice("c", 4), readIndex("b"))).to.deep.equal([
      "commitNotice to b 4",
      "readIndexResponse to b",
    ]);
    expect(late).to.deep.equal([]);
  });

  it("sends a notice at once to a follower with readers, in place of the one that was held before", async () => {
    const withReaders: string[] = [];
    const { late, sift } = notices(withReaders);
    sift(notice("b", 3));
    withReaders.push("b");
    expect(sift(notice("b", 4), notice("c", 4))).to.deep.equal(["commitNotice to b 4"]);
    await until("the held one to leave", () => late.length > 0);
    expect(late).to.deep.equal(["commitNotice to c 4"]);
  });

  it("delays no notice until the follower has been told that its read index is committed", () => {
    const { sift } = notices();
    sift(readIndex("b"));
    expect(sift(notice("b", 3), notice("c", 3))).to.deep.equal(["commitNotice to b 3"]);
    expect(sift(notice("b", 5))).to.deep.equal(["commitNotice to b 5"]);
    expect(sift(notice("b", 6))).to.deep.equal([]);
  });

  it("keeps a notice despite an append of an earlier term", () => {
    const { sift } = notices();
    sift(notice("b", 4));
    sift(append("b", 9, 5, 2));
    expect(sift(readIndex("b"))).to.deep.equal(["commitNotice to b 4", "readIndexResponse to b"]);
  });
});

// `Outgoing` turns the Raft core's messages into frames for the peers. It takes the entries of an append from the log:
// at once if `cached` has them, and otherwise after a `read` from the disk.
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { decodePeerFrame } from "@raftkv/protocol/peer";
import type { Lane, PeerMessage } from "@raftkv/protocol/peer";
import {
  LogCompactedError,
  LogRangeError,
  WalClosedError,
  encodeFrame,
  groupId,
  logIndex,
  readFrames,
  serverId,
  term,
} from "raft-ts";
import type { AppendRequest, Configuration, Frame, LogWriter, Message } from "raft-ts";
import { Outgoing } from "../../../dist/group/outgoing/outgoing.js";

const GROUP = groupId(1);
const SELF = serverId("a");
const THREE: Configuration = {
  voters: [SELF, serverId("b"), serverId("c")],
  outgoing: [],
  learners: [],
  witnesses: [],
  autoLeave: false,
};
const NOBODY: Configuration = { voters: [], outgoing: [], learners: [], witnesses: [], autoLeave: false };

interface Sent {
  readonly peer: string;
  readonly lane: Lane;
  readonly bytes: number;
  readonly messages: readonly PeerMessage[];
}

function entry(index: number, { inTerm = 3, bytes = 10 } = {}): Frame {
  const header = { group: GROUP, term: term(inTerm), index: logIndex(index), kind: "command" } as const;
  return encodeFrame(header, Buffer.alloc(bytes, index));
}

/** Builds an `Outgoing` over a fake log. `sent` collects its frames, decoded, and `failed` its fatal errors. */
function outgoingOver(
  log: Partial<LogWriter>,
  {
    cached = true,
    nowMs = (): number => performance.now(),
    raft = { commitIndex: logIndex(0), configuration: NOBODY },
  } = {},
): {
  sent: Sent[];
  failed: unknown[];
  target: Outgoing;
  send: (messages: Message[]) => void;
} {
  const sent: Sent[] = [];
  const failed: unknown[] = [];
  const target = new Outgoing({
    group: GROUP,
    log: log as LogWriter,
    cached,
    self: SELF,
    raft,
    spareWaitMs: 10,
    nowMs,
    send: (peer, lane, bytes) => {
      const { messages } = decodePeerFrame(Buffer.concat([bytes, bytes.tail ?? Buffer.alloc(0)]), {
        from: SELF,
        to: peer,
      });
      sent.push({ peer, lane, bytes: bytes.length + (bytes.tail?.length ?? 0), messages });
    },
    onFailed: (error) => failed.push(error),
  });
  return { sent, failed, target, send: (messages) => target.send(messages) };
}

/** Returns an append, sent in term 3, of the consecutive entries with these indexes and the term `inTerm`. */
function append(to: string, indexes: readonly [number, ...number[]], { inTerm = 3 } = {}): AppendRequest {
  return appendOfRange(to, { from: indexes[0], count: indexes.length, inTerm });
}

const emptyAppend = (to: string, { after }: { after: number }): AppendRequest =>
  appendOfRange(to, { from: after + 1, count: 0, inTerm: 3 });

function appendOfRange(
  to: string,
  { from, count, inTerm }: Record<"from" | "count" | "inTerm", number>,
): AppendRequest {
  const range = { from: logIndex(from), to: logIndex(from + count) };
  return {
    kind: "appendRequest",
    from: SELF,
    to: serverId(to),
    term: term(3),
    prevLogIndex: logIndex(from - 1),
    prevLogTerm: term(1),
    entries: { ...range, runs: [{ term: term(inTerm), ...range }], sizes: [], configurations: [] },
    commitIndex: logIndex(0),
  };
}

/** Describes each frame by its peer and the indexes of its entries, as in "b: 1 2". */
function entriesOf(sent: readonly Sent[]): string[] {
  return sent.map(({ peer, messages }) => {
    const frames = messages.flatMap((one) => (one.kind === "appendRequest" ? readFrames(one.entries) : []));
    return `${peer}: ${frames.map(({ index }) => index).join(" ")}`;
  });
}

const ack = (to: string): Message => ({
  kind: "appendResponse",
  from: SELF,
  to: serverId(to),
  term: term(3),
  success: true,
  prevLogIndex: logIndex(0),
  matchIndex: logIndex(1),
  hintIndex: logIndex(0),
  hintTerm: term(0),
});

const vote = (to: string): Message => ({
  kind: "voteResponse",
  from: SELF,
  to: serverId(to),
  term: term(3),
  granted: true,
});

function slowDisk() {
  let finishRead = (): void => undefined;
  const readIsFinished = new Promise<void>((resolve) => (finishRead = resolve));
  return { finishRead, readIsFinished };
}

describe("Outgoing", () => {
  const KIB = 1024;

  it("sends one frame per peer and lane, so that votes never queue behind entries (C5)", () => {
    const frames = [entry(1), entry(2)];
    const { sent, send } = outgoingOver({ cached: () => frames });
    send([append("b", [1, 2]), vote("b"), append("c", [1, 2]), ack("b"), vote("b")]);
    const described = sent.map(({ peer, lane, messages }) => ({
      peer,
      lane,
      kinds: messages.map(({ kind }) => kind),
    }));
    expect(described).to.deep.equal([
      { peer: "b", lane: "bulk", kinds: ["appendRequest", "appendResponse"] },
      { peer: "b", lane: "control", kinds: ["voteResponse", "voteResponse"] },
      { peer: "c", lane: "bulk", kinds: ["appendRequest"] },
    ]);
  });

  it("sends entries byte for byte as the log has them (W2)", () => {
    const frames = [entry(1), entry(2, { bytes: 300 })];
    const { sent, send } = outgoingOver({ cached: () => frames });
    send([append("b", [1, 2])]);
    const message = sent[0]?.messages[0];
    expect(message?.kind === "appendRequest" && message.entries).to.deep.equal(
      Buffer.concat(frames.map((frame) => frame.bytes)),
    );
  });

  it("puts at most 1 MiB of entries in a frame, unless a single entry is larger", () => {
    const sizes: Record<number, number> = { 1: 600 * KIB, 2: 600 * KIB, 3: 3_000 * KIB, 4: 10 };
    const { sent, send } = outgoingOver({
      cached: (_group, from) => [entry(from, { bytes: sizes[from] ?? 0 })],
    });
    send([append("b", [1]), append("b", [2]), append("b", [3]), append("b", [4]), ack("b")]);
    expect(sent.map(({ messages }) => messages.length)).to.deep.equal([1, 1, 1, 2]);
    expect(sent[2]?.bytes).to.be.within(3_000 * KIB, 3_001 * KIB);
  });

  it("sends no empty frame ahead of an entry that exceeds 1 MiB", () => {
    const { sent, send } = outgoingOver({ cached: () => [entry(1, { bytes: 1_025 * KIB })] });
    send([append("b", [1])]);
    expect(entriesOf(sent)).to.deep.equal(["b: 1"]);
  });

  it("sends the right entries if they are not neighbours in one buffer (W2)", () => {
    const inOneBuffer = (...indexes: number[]): Frame[] =>
      readFrames(Buffer.concat(indexes.map((index) => entry(index).bytes)));
    const withGap = inOneBuffer(1, 7, 2).filter(({ index }) => index !== 7);
    // The second entry begins at the offset at which the first ends, but in another buffer.
    const inTwoBuffers = [...inOneBuffer(1, 7).slice(0, 1), ...inOneBuffer(8, 2).slice(1)];
    for (const frames of [withGap, inTwoBuffers]) {
      const { sent, send } = outgoingOver({ cached: () => frames });
      send([append("b", [1, 2])]);
      expect(entriesOf(sent)).to.deep.equal(["b: 1 2"]);
    }
  });

  it("sends an empty append at once while only another peer waits for the disk", async () => {
    const { sent, send } = outgoingOver({ cached: () => null, read: async () => [entry(1)] });
    send([append("b", [1])]);
    send([emptyAppend("c", { after: 1 })]);
    expect(sent.map(({ peer }) => peer)).to.deep.equal(["c"]);
    await until("the entry leaves", () => sent.length === 2);
  });

  it("reads a probe once, however often it is repeated while it waits for the disk (R12)", async () => {
    const { sent, send } = outgoingOver({ cached: () => null, read: async (_, { from }) => [entry(from)] });
    for (let heartbeat = 0; heartbeat < 5; heartbeat += 1) send([append("b", [1]), append("c", [1])]);
    send([append("b", [2])]);
    await until("the later entry leaves", () => entriesOf(sent).includes("b: 2"));
    expect(entriesOf(sent).sort()).to.deep.equal(["b: 1", "b: 2", "c: 1"]);
  });

  it("reads uncached entries from disk, and drops the append if their term has changed", async () => {
    const onDisk = [entry(1, { inTerm: 2 }), entry(2, { inTerm: 2 })];
    const log: Partial<LogWriter> = {
      cached: () => null,
      read: async (_group, { from }) => onDisk.slice(from - 1, from),
    };
    const { sent, failed, send } = outgoingOver(log);
    send([append("b", [1, 2], { inTerm: 1 }), append("c", [1, 2], { inTerm: 2 })]);
    expect(sent, "nothing at once").to.deep.equal([]);
    await until("the disk was read", () => sent.length > 0);
    expect(sent.map(({ peer }) => peer)).to.deep.equal(["c"]);
    expect(failed).to.deep.equal([]);
  });

  it("drops an append even if only its later entries were overwritten before the read (W2)", async () => {
    // The append expects the terms 1, 1, 2, 2 at the indexes 1 to 4.
    const runs = [
      { term: term(1), from: logIndex(1), to: logIndex(3) },
      { term: term(2), from: logIndex(3), to: logIndex(5) },
    ];
    const wanted = append("b", [1, 2, 3, 4]);
    const isSentWithTerms = async (terms: readonly number[]): Promise<boolean> => {
      const onDisk = [...terms, 3].map((inTerm, at) => entry(at + 1, { inTerm }));
      const { sent, failed, send } = outgoingOver({
        cached: () => null,
        // A read returns at most three entries, so the append needs two reads.
        read: async (_group, { from, to }) => onDisk.slice(from - 1, Math.min(from + 2, to - 1)),
      });
      // The second append is read only after the first has been sent or dropped.
      send([{ ...wanted, entries: { ...wanted.entries, runs } }, append("b", [5])]);
      await until("the second leaves", () => entriesOf(sent).at(-1) === "b: 5");
      expect(failed).to.deep.equal([]);
      return sent.length === 2;
    };
    expect(await isSentWithTerms([1, 1, 2, 2])).to.equal(true);
    for (const replaced of [
      [1, 1, 2, 4],
      [1, 1, 4, 4],
      [1, 4, 4, 4],
      [1, 2, 2, 2],
    ])
      expect(await isSentWithTerms(replaced), `with the terms ${replaced.join()} in the log`).to.equal(false);
  });

  it("reads the disk once for a peer's queued appends, and again for one that goes back", async () => {
    const onDisk = [1, 2, 3, 4, 5].map((index) => entry(index));
    const reads: string[] = [];
    const { sent, send } = outgoingOver({
      cached: () => null,
      read: async (_group, { from, to }) => (reads.push(`${from} to ${to}`), onDisk.slice(from - 1, to - 1)),
    });
    send([append("b", [1, 2]), append("b", [3]), append("b", [2]), append("b", [3, 4])]);
    await until("all are sent", () => sent.length === 4);
    expect(entriesOf(sent)).to.deep.equal(["b: 1 2", "b: 3", "b: 2", "b: 3 4"]);
    expect(reads).to.deep.equal(["1 to 5", "2 to 5"]);
  });

  it("completes an append that was partly read ahead, and reads only so many entries at once (C5)", async () => {
    const reads: string[] = [];
    const { sent, send } = outgoingOver({
      cached: () => null,
      read: async (_group, { from, to }) => (reads.push(`${from} to ${to}`), [entry(from), entry(from + 1)]),
    });
    send([append("b", [1]), append("b", [2, 3]), append("b", [9_000])]);
    await until("all are sent", () => sent.length === 3);
    expect(entriesOf(sent)).to.deep.equal(["b: 1", "b: 2 3", "b: 9000"]);
    expect(reads).to.deep.equal(["1 to 4097", "3 to 4098", "9000 to 9001"]);
  });

  it("sends each peer its own range of entries when the ranges overlap (W2)", () => {
    const frames = [1, 2, 3, 4].map((index) => entry(index));
    const { sent, send } = outgoingOver({ cached: (_group, from, to) => frames.slice(from - 1, to - 1) });
    send([
      append("b", [1, 2, 3]),
      append("c", [1, 2]),
      append("d", [2, 3]),
      append("e", [2, 3]),
      append("f", [2, 3, 4]),
    ]);
    expect(entriesOf(sent)).to.deep.equal(["b: 1 2 3", "c: 1 2", "d: 2 3", "e: 2 3", "f: 2 3 4"]);
  });

  it("keeps a cached append queued until the last of the peer's disk reads is done (R12)", async () => {
    const reads: (() => void)[] = [];
    const { sent, send } = outgoingOver({
      cached: (_group, from) => (from >= 3 ? [entry(from)] : null),
      read: async (_group, { from }) => {
        if (from === 2) await new Promise<void>((resolve) => reads.push(resolve));
        return [entry(from)];
      },
    });
    send([append("b", [1]), append("b", [2]), append("c", [2])]);
    await until("both peers wait for the second entry", () => reads.length === 2);
    send([append("b", [3]), append("c", [3])]);
    expect(entriesOf(sent)).to.deep.equal(["b: 1"]);
    for (const read of reads) read();
    await until("all left", () => sent.length === 5);
    const to = (peer: string): string[] => entriesOf(sent.filter((one) => one.peer === peer));
    expect(to("b")).to.deep.equal(["b: 1", "b: 2", "b: 3"]);
    expect(to("c")).to.deep.equal(["c: 2", "c: 3"]);
  });

  it("queues appends behind a disk read for the same peer only, and drops empty ones (R12)", async () => {
    const disk = slowDisk();
    const log: Partial<LogWriter> = {
      cached: (_group, from) => (from >= 2 ? [entry(from)] : null),
      read: async (_group, { from }) => {
        if (from === 1) await disk.readIsFinished;
        return [entry(from)];
      },
    };
    const { sent, send } = outgoingOver(log);
    send([
      append("b", [1]),
      append("b", [2]),
      emptyAppend("b", { after: 2 }),
      append("c", [2]),
      emptyAppend("c", { after: 2 }),
    ]);
    const sentSoFar = () =>
      sent.map(({ peer, messages }) => ({
        peer,
        prevLogIndexes: messages.map((message) => message.kind === "appendRequest" && message.prevLogIndex),
      }));
    expect(sentSoFar()).to.deep.equal([{ peer: "c", prevLogIndexes: [1, 2] }]);

    disk.finishRead();
    await until("all left", () => sent.length === 3);
    expect(sentSoFar()).to.deep.equal([
      { peer: "c", prevLogIndexes: [1, 2] },
      { peer: "b", prevLogIndexes: [0] },
      { peer: "b", prevLogIndexes: [1] },
    ]);

    await new Promise((resolve) => setImmediate(resolve));
    send([emptyAppend("b", { after: 2 }), append("b", [2])]);
    expect(sent, "without a read under way, they leave at once").to.have.lengthOf(4);
  });

  it("still sends a commit notice if the empty append that would replace it is dropped", async () => {
    const disk = slowDisk();
    const log: Partial<LogWriter> = {
      cached: () => null,
      read: async (_group, { from }) => {
        await disk.readIsFinished;
        return [entry(from)];
      },
    };
    const { sent, send } = outgoingOver(log);
    const notice = {
      kind: "commitNotice",
      from: SELF,
      to: serverId("b"),
      term: term(3),
      commitIndex: logIndex(4),
    };
    send([append("b", [1])]);
    send([notice as Message]);
    send([{ ...emptyAppend("b", { after: 1 }), commitIndex: logIndex(4) }]);
    await until("it is told", () => sent.length > 0);
    expect(sent[0]?.messages).to.deep.include({ ...notice });
    disk.finishRead();
    await until("the entries leave", () => sent.length === 2);
  });

  it("skips the disk reads of appends from an earlier term", async () => {
    const reads: number[] = [];
    const log: Partial<LogWriter> = {
      cached: () => null,
      read: async (_group, { from }) => {
        reads.push(from);
        return [entry(from)];
      },
    };
    const { sent, send } = outgoingOver(log);
    send([append("b", [1]), append("b", [2]), { ...append("b", [5]), term: term(4) }]);
    await until("the last leaves", () => sent.length === 1);
    expect(reads).to.deep.equal([5]);
  });

  it("drops an append without failing if its entries are gone or the log is closed (R17)", async () => {
    const gone = [
      new LogRangeError(GROUP, 1, 3, 0),
      new LogCompactedError(GROUP, logIndex(1), logIndex(2)),
      new WalClosedError(),
    ];
    let reads = 0;
    const { sent, failed, send } = outgoingOver({
      cached: () => null,
      read: async () => {
        reads += 1;
        throw gone[reads - 1] ?? new Error("one read for each message");
      },
    });
    send([append("b", [1, 2]), append("c", [1, 2]), append("d", [1, 2])]);
    await until("the disk was read", () => reads === gone.length);
    await new Promise((resolve) => setImmediate(resolve));
    expect(failed).to.deep.equal([]);
    expect(sent).to.deep.equal([]);
  });

  it("reads every entry from disk on a witness, whose log has no cache (R24)", async () => {
    const onDisk = [entry(1, { inTerm: 1 }), entry(2, { inTerm: 1 })];
    const log: Partial<LogWriter> = { read: async (_group, { from, to }) => onDisk.slice(from - 1, to - 1) };
    const { sent, failed, send } = outgoingOver(log, { cached: false });
    send([append("b", [1, 2], { inTerm: 1 })]);
    await until("it left", () => sent.length > 0);
    const message = sent[0]?.messages[0];
    expect(message?.kind === "appendRequest" && message.entries).to.deep.equal(
      Buffer.concat(onDisk.map((frame) => frame.bytes)),
    );
    expect(failed).to.deep.equal([]);
  });

  describe("with a spare follower, which the quorum does not need", () => {
    /**
     * Builds a leader of three. Follower b has acknowledged first, so c is spare. `takeSent` returns the frames sent
     * since its last call, with the first index of each append: "c: 1 3" is one frame with two appends.
     */
    function withSpare() {
      const raft = { commitIndex: logIndex(0), configuration: THREE };
      const log: Partial<LogWriter> = {
        cached: (_group, from, to) => Array.from({ length: to - from }, (_, at) => entry(from + at)),
      };
      // No time passes between two appends, however busy the machine is.
      const made = outgoingOver(log, { raft, nowMs: () => 1_000 });
      const acked = (from: string, index: number): void =>
        made.target.received({ ...ack("a"), from: serverId(from), matchIndex: logIndex(index) } as Message);
      acked("b", 0);
      const takeSent = (): string[] =>
        made.sent.splice(0).map(({ peer, messages }) => {
          const kinds = messages.map((message) =>
            message.kind === "appendRequest" ? `${message.prevLogIndex + 1}` : message.kind,
          );
          return `${peer}: ${kinds.join(" ")}`;
        });
      const toBoth = (indexes: [number, ...number[]]): Message[] => [
        append("b", indexes),
        append("c", indexes),
      ];
      // Appends are delayed only if they are frequent, so send one beforehand.
      made.send(toBoth([1]));
      made.sent.splice(0);
      return { ...made, acked, toBoth, raft, takeSent };
    }
    const notice = (to: string): Message => ({
      kind: "commitNotice",
      from: SELF,
      to: serverId(to),
      term: term(3),
      commitIndex: logIndex(1),
    });

    it("delays the spare follower's appends, and sends them in order as one frame", async () => {
      const { toBoth, raft, send, sent, takeSent } = withSpare();
      send(toBoth([1, 2]));
      send(toBoth([3]));
      expect(takeSent()).to.deep.equal(["b: 1", "b: 3"]);
      raft.commitIndex = logIndex(3);
      await until("the delayed appends leave", () => sent.length > 0);
      expect(takeSent()).to.deep.equal(["c: 1 3"]);
    });

    it("sends a large append to the spare follower at once", () => {
      const { send, takeSent } = withSpare();
      // With their headers, these entries exceed the 256 KiB that may be delayed.
      const large = { from: 1, count: 10_000, inTerm: 3 };
      send([appendOfRange("b", large), appendOfRange("c", large)]);
      expect(takeSent()).to.deep.equal(["b: 1", "c: 1"]);
    });

    it("delays an empty append along with the entries before it", () => {
      const { toBoth, send, takeSent } = withSpare();
      send([...toBoth([1, 2]), emptyAppend("c", { after: 2 })]);
      expect(takeSent()).to.deep.equal(["b: 1"]);
    });

    it("sends the delayed appends ahead of any other message, except a heartbeat", () => {
      const { toBoth, send, takeSent } = withSpare();
      const heartbeat: Message = {
        kind: "heartbeatRequest",
        from: SELF,
        to: serverId("c"),
        term: term(3),
        commitIndex: logIndex(0),
        readRound: 0,
        sentMicros: 0,
        dataDurableIndex: logIndex(0),
      };
      send(toBoth([1, 2]));
      send([heartbeat]);
      expect(takeSent()).to.deep.equal(["b: 1", "c: heartbeatRequest"]);
      send([vote("c")]);
      expect(takeSent()).to.deep.equal(["c: 1", "c: voteResponse"]);
      send(toBoth([3]));
      send([append("c", [4])]);
      expect(takeSent(), "it has more to catch up with").to.deep.equal(["b: 3", "c: 3", "c: 4"]);
    });

    it("sends the delayed appends if the other follower is silent, and then swaps the two", async () => {
      const { acked, toBoth, send, sent, takeSent } = withSpare();
      send(toBoth([1, 2]));
      takeSent();
      await until("the delayed appends leave", () => sent.length > 0);
      expect(takeSent()).to.deep.equal(["c: 1"]);
      acked("c", 2);
      send(toBoth([2]));
      takeSent();
      send(toBoth([3]));
      expect(takeSent(), "they have changed places").to.deep.equal(["c: 3"]);
    });

    it("sends a commit notice in the same frame as the delayed appends", async () => {
      // On a busy machine, the appends may fall due before the notice does. The test then tries again.
      await until("both leave as one", async () => {
        const { toBoth, raft, send, sent, takeSent } = withSpare();
        send(toBoth([1, 2]));
        takeSent();
        raft.commitIndex = logIndex(2);
        send([notice("c")]);
        await until("all left", () => sent.length > 0);
        return takeSent().join() === "c: 1 commitNotice";
      });
    });
  });

  it("reports a fatal error if the log cannot be read (R17)", async () => {
    const broken = new Error("damaged");
    const { sent, failed, send } = outgoingOver({
      cached: () => null,
      read: async () => {
        throw broken;
      },
    });
    send([append("b", [1, 2])]);
    await until("the failure is told", () => failed.length > 0);
    expect(failed).to.deep.equal([broken]);
    expect(sent).to.deep.equal([]);
  });
});

describe("Outgoing, for a follower with readers", () => {
  it("delays commit notices only while the latest appends carry more than two entries on average", () => {
    const { send, sent, target } = outgoingOver({ cached: () => [entry(1)] }, { nowMs: () => 0 });
    const follower = serverId("b");
    target.received({
      kind: "readIndexRequest",
      from: follower,
      to: SELF,
      term: term(3),
      readRound: 1,
      bootEpoch: 1,
    });
    let from = 1;
    const isDelayedAfterAppendsOf = (count: number): boolean => {
      send(Array.from({ length: 50 }, () => appendOfRange("b", { from: (from += count), count, inTerm: 3 })));
      // Another member catches up meanwhile.
      send([appendOfRange("c", { from: 1, count: 90, inTerm: 3 })]);
      send([{ kind: "commitNotice", from: SELF, to: follower, term: term(3), commitIndex: logIndex(1) }]);
      return sent.at(-1)?.messages.at(-1)?.kind !== "commitNotice";
    };
    expect([2, 3, 1].map(isDelayedAfterAppendsOf)).to.deep.equal([false, true, false]);
  });
});

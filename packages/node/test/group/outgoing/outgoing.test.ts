import { expect } from "chai";
import { until } from "@raftkv/kit";
import { decodePeerFrame } from "@raftkv/protocol";
import type { Lane, PeerMessage } from "@raftkv/protocol";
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
import { withSetClock } from "../../support/set-clock.js";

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

function entry(index: number, inTerm: number, bytes: number): Frame {
  const header = { group: GROUP, term: term(inTerm), index: logIndex(index), kind: "command" } as const;
  return encodeFrame(header, Buffer.alloc(bytes, index));
}

/** Builds an `Outgoing` over a fake log. `sent` collects its frames, decoded, and `failed` its fatal errors. */
function outgoing(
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
      const { messages } = decodePeerFrame(bytes, { from: SELF, to: peer });
      sent.push({ peer, lane, bytes: bytes.length, messages });
    },
    onFailed: (error) => failed.push(error),
  });
  return { sent, failed, target, send: (messages) => target.send(messages) };
}

/** Returns an append, sent in term 3, of the entries [from, end). `inTerm` is the term of those entries. */
function append(to: string, from: number, end: number, inTerm = 3): AppendRequest {
  const range = { from: logIndex(from), to: logIndex(end) };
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

describe("Outgoing", () => {
  const KIB = 1024;

  it("sends one frame per peer and lane, so that votes never queue behind entries (C5)", () => {
    const frames = [entry(1, 3, 10), entry(2, 3, 10)];
    const { sent, send } = outgoing({ cached: () => frames });
    send([append("b", 1, 3), vote("b"), append("c", 1, 3), ack("b"), vote("b")]);
    const shown = sent.map(({ peer, lane, messages }) => [
      peer,
      lane,
      messages.map(({ kind }) => kind).join("+"),
    ]);
    expect(shown).to.deep.equal([
      ["b", "bulk", "appendRequest+appendResponse"],
      ["b", "control", "voteResponse+voteResponse"],
      ["c", "bulk", "appendRequest"],
    ]);
  });

  it("sends entries byte for byte as the log has them (W2)", () => {
    const frames = [entry(1, 3, 10), entry(2, 3, 300)];
    const { sent, send } = outgoing({ cached: () => frames });
    send([append("b", 1, 3)]);
    const message = sent[0]?.messages[0];
    expect(message?.kind === "appendRequest" && message.entries).to.deep.equal(
      Buffer.concat(frames.map((frame) => frame.bytes)),
    );
  });

  it("puts at most 1 MiB of entries in a frame, unless a single entry is larger", () => {
    const sizes: Record<number, number> = { 1: 600 * KIB, 2: 600 * KIB, 3: 3_000 * KIB, 4: 10 };
    const { sent, send } = outgoing({ cached: (_group, from) => [entry(from, 3, sizes[from] ?? 0)] });
    send([append("b", 1, 2), append("b", 2, 3), append("b", 3, 4), append("b", 4, 5), ack("b")]);
    expect(sent.map(({ messages }) => messages.length)).to.deep.equal([1, 1, 1, 2]);
    expect(sent[2]?.bytes).to.be.within(3_000 * KIB, 3_001 * KIB);
  });

  it("reads uncached entries from disk, and drops the append if their term has changed", async () => {
    const onDisk = [entry(1, 2, 10), entry(2, 2, 10)];
    const log: Partial<LogWriter> = {
      cached: () => null,
      read: async (_group, { from }) => onDisk.slice(from - 1, from),
    };
    const { sent, failed, send } = outgoing(log);
    send([append("b", 1, 3, 1), append("c", 1, 3, 2)]);
    expect(sent, "nothing at once").to.deep.equal([]);
    await until("the disk was read", () => sent.length > 0);
    expect(sent.map(({ peer }) => peer)).to.deep.equal(["c"]);
    expect(failed).to.deep.equal([]);
  });

  it("drops an append even if only its later entries were overwritten before the read (W2)", async () => {
    const runs = [
      { term: term(1), from: logIndex(1), to: logIndex(3) },
      { term: term(2), from: logIndex(3), to: logIndex(5) },
    ];
    const wanted = append("b", 1, 5);
    const isSentWithTerms = async (terms: readonly number[]): Promise<boolean> => {
      const onDisk = [...terms, 3].map((inTerm, at) => entry(at + 1, inTerm, 10));
      const { sent, failed, send } = outgoing({
        cached: () => null,
        read: async (_group, { from, to }) => onDisk.slice(from - 1, Math.min(from + 2, to - 1)),
      });
      // The second append is read only after the first has been sent or dropped.
      send([{ ...wanted, entries: { ...wanted.entries, runs } }, append("b", 5, 6)]);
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

  it("sends each peer its own range of entries when the ranges overlap (W2)", () => {
    const frames = [1, 2, 3, 4].map((index) => entry(index, 3, 10));
    const { sent, send } = outgoing({ cached: (_group, from, to) => frames.slice(from - 1, to - 1) });
    send([append("b", 1, 4), append("c", 1, 3), append("d", 2, 4), append("e", 2, 4), append("f", 2, 5)]);
    expect(entriesOf(sent)).to.deep.equal(["b: 1 2 3", "c: 1 2", "d: 2 3", "e: 2 3", "f: 2 3 4"]);
  });

  it("keeps a cached append queued until the last of the peer's disk reads is done (R12)", async () => {
    const reads: (() => void)[] = [];
    const { sent, send } = outgoing({
      cached: (_group, from) => (from >= 3 ? [entry(from, 3, 10)] : null),
      read: async (_group, { from }) => {
        if (from === 2) await new Promise<void>((resolve) => reads.push(resolve));
        return [entry(from, 3, 10)];
      },
    });
    send([append("b", 1, 2), append("b", 2, 3), append("c", 2, 3)]);
    await until("both peers wait for the second entry", () => reads.length === 2);
    send([append("b", 3, 4), append("c", 3, 4)]);
    expect(entriesOf(sent)).to.deep.equal(["b: 1"]);
    for (const read of reads) read();
    await until("all left", () => sent.length === 5);
    const to = (peer: string): string[] => entriesOf(sent.filter((one) => one.peer === peer));
    expect([to("b"), to("c")]).to.deep.equal([
      ["b: 1", "b: 2", "b: 3"],
      ["c: 2", "c: 3"],
    ]);
  });

  it("queues appends behind a disk read for the same peer only, and drops empty ones (R12)", async () => {
    let read: () => void = () => undefined;
    const wait = new Promise<void>((resolve) => (read = resolve));
    const log: Partial<LogWriter> = {
      cached: (_group, from) => (from >= 2 ? [entry(from, 3, 10)] : null),
      read: async (_group, { from }) => {
        if (from === 1) await wait;
        return [entry(from, 3, 10)];
      },
    };
    const { sent, send } = outgoing(log);
    send([append("b", 1, 2), append("b", 2, 3), append("b", 3, 3), append("c", 2, 3), append("c", 3, 3)]);
    const shown = (): unknown =>
      sent.map(({ peer, messages }) => [
        peer,
        messages.map((message) => message.kind === "appendRequest" && message.prevLogIndex),
      ]);
    expect(shown()).to.deep.equal([["c", [1, 2]]]);
    read();
    await until("all left", () => sent.length === 3);
    expect(shown()).to.deep.equal([
      ["c", [1, 2]],
      ["b", [0]],
      ["b", [1]],
    ]);
    await new Promise((resolve) => setImmediate(resolve));
    send([append("b", 3, 3), append("b", 2, 3)]);
    expect(shown(), "at once again").to.have.lengthOf(4);
  });

  it("still sends a commit notice if the empty append that would replace it is dropped", async () => {
    let read: () => void = () => undefined;
    const wait = new Promise<void>((resolve) => (read = resolve));
    const log: Partial<LogWriter> = {
      cached: () => null,
      read: async (_group, { from }) => {
        await wait;
        return [entry(from, 3, 10)];
      },
    };
    const { sent, send } = outgoing(log);
    const notice = {
      kind: "commitNotice",
      from: SELF,
      to: serverId("b"),
      term: term(3),
      commitIndex: logIndex(4),
    };
    send([append("b", 1, 2)]);
    send([notice as Message]);
    send([{ ...append("b", 2, 2), commitIndex: logIndex(4) }]);
    await until("it is told", () => sent.length > 0);
    expect(sent[0]?.messages).to.deep.include({ ...notice });
    read();
    await until("the entries leave", () => sent.length === 2);
  });

  it("skips the disk reads of appends from an earlier term", async () => {
    const reads: number[] = [];
    const log: Partial<LogWriter> = {
      cached: () => null,
      read: async (_group, { from }) => {
        reads.push(from);
        return [entry(from, 3, 10)];
      },
    };
    const { sent, send } = outgoing(log);
    send([append("b", 1, 2), append("b", 2, 3), { ...append("b", 5, 6), term: term(4) }]);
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
    const { sent, failed, send } = outgoing({
      cached: () => null,
      read: async () => {
        reads += 1;
        throw gone[reads - 1] ?? new Error("one read for each message");
      },
    });
    send([append("b", 1, 3), append("c", 1, 3), append("d", 1, 3)]);
    await until("the disk was read", () => reads === gone.length);
    await new Promise((resolve) => setImmediate(resolve));
    expect(failed).to.deep.equal([]);
    expect(sent).to.deep.equal([]);
  });

  it("reads every entry from disk on a witness, whose log has no cache (R24)", async () => {
    const onDisk = [entry(1, 1, 10), entry(2, 1, 10)];
    const log: Partial<LogWriter> = { read: async (_group, { from, to }) => onDisk.slice(from - 1, to - 1) };
    const { sent, failed, send } = outgoing(log, { cached: false });
    send([append("b", 1, 3, 1)]);
    await until("it left", () => sent.length > 0);
    const message = sent[0]?.messages[0];
    expect(message?.kind === "appendRequest" && message.entries).to.deep.equal(
      Buffer.concat(onDisk.map((frame) => frame.bytes)),
    );
    expect(failed).to.deep.equal([]);
  });

  describe("with a spare follower, which the quorum does not need", () => {
    /**
     * Builds a leader of three. Follower b has acknowledged first, so c is spare. `shown` returns the frames sent since
     * its last call, with the first index of each append: "c: 1 3" is one frame with two appends.
     */
    function withSpare() {
      const raft = { commitIndex: logIndex(0), configuration: THREE };
      const log: Partial<LogWriter> = {
        cached: (_group, from, to) => Array.from({ length: to - from }, (_, at) => entry(from + at, 3, 10)),
      };
      // No time passes between two appends, however busy the machine is.
      const made = outgoing(log, { raft, nowMs: () => 1_000 });
      const acked = (from: string, index: number): void =>
        made.target.received({ ...ack("a"), from: serverId(from), matchIndex: logIndex(index) } as Message);
      acked("b", 0);
      const shown = (): string[] =>
        made.sent.splice(0).map(({ peer, messages }) => {
          const kinds = messages.map((message) =>
            message.kind === "appendRequest" ? `${message.prevLogIndex + 1}` : message.kind,
          );
          return `${peer}: ${kinds.join(" ")}`;
        });
      const both = (from: number, to: number): Message[] => [append("b", from, to), append("c", from, to)];
      // Appends are delayed only if they are frequent, so send one beforehand.
      made.send(both(1, 2));
      made.sent.splice(0);
      return { ...made, acked, both, raft, shown };
    }
    const notice = (to: string): Message => ({
      kind: "commitNotice",
      from: SELF,
      to: serverId(to),
      term: term(3),
      commitIndex: logIndex(1),
    });

    it("delays the spare follower's appends, and sends them in order as one frame", async () => {
      const { both, raft, send, sent, shown } = withSpare();
      send(both(1, 3));
      send(both(3, 4));
      expect(shown()).to.deep.equal(["b: 1", "b: 3"]);
      raft.commitIndex = logIndex(3);
      await until("the others leave", () => sent.length > 0);
      expect(shown()).to.deep.equal(["c: 1 3"]);
    });

    it("keeps delaying appends whose last index equals the commit index", async () => {
      const { both, raft, send, sent, shown } = withSpare();
      await withSetClock(async (pass) => {
        send(both(1, 3));
        pass(6);
        // Wait until the periodic check has read the commit index, which is 2.
        await new Promise<void>((checked) => {
          Object.defineProperty(raft, "commitIndex", { get: () => (checked(), 2) });
        });
        expect(shown()).to.deep.equal(["b: 1"]);
      });
      await until("the others leave", () => sent.length > 0);
    });

    it("sends the delayed appends ahead of any other message, except a heartbeat", () => {
      const { both, send, shown } = withSpare();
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
      send(both(1, 3));
      send([heartbeat]);
      expect(shown()).to.deep.equal(["b: 1", "c: heartbeatRequest"]);
      send([vote("c")]);
      expect(shown()).to.deep.equal(["c: 1", "c: voteResponse"]);
      send(both(3, 4));
      send([append("c", 4, 5)]);
      expect(shown(), "it has more to catch up with").to.deep.equal(["b: 3", "c: 3", "c: 4"]);
    });

    it("sends the delayed appends if the other follower is silent, and then swaps the two", async () => {
      const { acked, both, send, sent, shown } = withSpare();
      send(both(1, 3));
      shown();
      await until("the others leave", () => sent.length > 0);
      expect(shown()).to.deep.equal(["c: 1"]);
      acked("c", 2);
      send(both(2, 3));
      shown();
      send(both(3, 4));
      expect(shown(), "they have changed places").to.deep.equal(["c: 3"]);
    });

    it("sends a commit notice in the same frame as the delayed appends", async () => {
      // On a busy machine, the appends may fall due before the notice does. The test then tries again.
      await until("both leave as one", async () => {
        const { both, raft, send, sent, shown } = withSpare();
        send(both(1, 3));
        shown();
        raft.commitIndex = logIndex(2);
        send([notice("c")]);
        await until("all left", () => sent.length > 0);
        return shown().join() === "c: 1 commitNotice";
      });
    });
  });

  it("reports a fatal error if the log cannot be read (R17)", async () => {
    const broken = new Error("damaged");
    const { sent, failed, send } = outgoing({
      cached: () => null,
      read: async () => {
        throw broken;
      },
    });
    send([append("b", 1, 3)]);
    await until("the failure is told", () => failed.length > 0);
    expect(failed).to.deep.equal([broken]);
    expect(sent).to.deep.equal([]);
  });
});

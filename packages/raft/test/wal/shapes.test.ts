// During recovery, `ShapeBuilder` collects the entries' terms and sizes, from which the Raft core starts.
import { expect } from "chai";
import { DEFAULT_RAFT_LIMITS, Raft, logIndex, serverId, term } from "raft-ts";
import type { Message, RestartEntries, ServerId } from "raft-ts";
import { ShapeBuilder } from "../../dist/wal/shapes.js";
import { base, CONFIGURATION, entry } from "./support.js";

const ENTRIES = 100_000;
const [A, B] = [serverId("a"), serverId("b")];

/** Alternates between 100 small bodies and 100 large ones. */
const bodyBytes = (index: number): number => (index % 200 < 100 ? 10 : 1000);

describe("ShapeBuilder with a long log", () => {
  it("approximates old entries' sizes well enough that a leader's appends stay near messageBytesMax", () => {
    const builder = new ShapeBuilder();
    /** The total size of the entries before each index. */
    const sums = [0, 0];
    for (let from = 1; from <= ENTRIES; from += 1000) {
      const frames = Array.from({ length: 1000 }, (_, at) => entry(from + at, 1, bodyBytes(from + at)));
      builder.add(frames);
      for (const { size } of frames) sums.push((sums.at(-1) ?? 0) + size);
    }
    const shapes = builder.finish();
    expect(shapes).to.include({ from: 1, to: ENTRIES + 1 });
    expect(shapes.sizes.at(1), "the size of the first, among larger ones").to.be.above(entry(1, 1, 10).size);
    expect(shapes.sizes.at(ENTRIES)).to.equal(entry(ENTRIES, 1, bodyBytes(ENTRIES)).size);

    // Start one server from the recovered log and one from an empty log, and measure the appends between them.
    const server = (id: ServerId, entries: RestartEntries): Raft =>
      new Raft(
        { ...DEFAULT_RAFT_LIMITS, id, seed: 1, bootEpoch: 1, heartbeatTicks: 5, electionTimeoutTicks: 50 },
        {
          hardState: { currentTerm: term(1), votedFor: null },
          base: base(0, 0, { ...CONFIGURATION, voters: [A, B] }),
          entries,
          appliedIndex: logIndex(0),
        },
      );
    const nothing = { from: logIndex(1), to: logIndex(1), runs: [], sizes: [], configurations: [] };
    const [long, empty] = [server(A, { ...shapes, configurations: [] }), server(B, nothing)];
    const messages: Message[] = [];
    /** Queues a server's messages, and reports its writes and applies as done at once. */
    const carryOut = (raft: Raft): void => {
      for (let ready = raft.ready(); ready !== null; ready = raft.ready()) {
        messages.push(...ready.sendNow, ...(ready.write?.thenSend ?? []));
        if (ready.apply !== null) raft.step({ kind: "applied", index: logIndex(ready.apply.to - 1) });
        if (ready.write !== null) raft.step({ kind: "persisted", writeSeq: ready.write.writeSeq });
      }
    };
    const bytesBefore = (index: number): number => sums[Math.min(index, ENTRIES + 1)] ?? 0;
    const sent: number[] = [];
    for (let ticks = 0; empty.status().lastIndex <= ENTRIES && ticks < 1000; ticks += 1) {
      long.step({ kind: "tick" });
      carryOut(long);
      for (let message = messages.shift(); message !== undefined; message = messages.shift()) {
        if (message.kind === "appendRequest") {
          const { from, to } = message.entries;
          sent.push(bytesBefore(to) - bytesBefore(from));
        }
        const receiver = message.to === A ? long : empty;
        receiver.step({ kind: "receive", message });
        carryOut(receiver);
      }
    }
    expect(empty.status()).to.include({ lastIndex: ENTRIES + 1, commitIndex: ENTRIES + 1 });
    expect(long.status()).to.include({ commitIndex: ENTRIES + 1, uncommittedBytes: 0 });
    const { messageBytesMax } = DEFAULT_RAFT_LIMITS;
    expect(Math.max(...sent)).to.be.within(messageBytesMax / 2, messageBytesMax + 2 * 64 * 1024);
  });
});

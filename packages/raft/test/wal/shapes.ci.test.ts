// During recovery, `ShapeBuilder` collects the entries' terms and sizes, from which the Raft core starts.
import { expect } from "chai";
import { DEFAULT_RAFT_LIMITS, Raft, logIndex, serverId, term } from "raft-ts";
import type { Message, RestartEntries, ServerId } from "raft-ts";
import { ShapeBuilder } from "../../dist/wal/shapes.js";
import { base, CONFIGURATION, entry } from "./support.js";

const ENTRIES = 100_000;
const [A, B] = [serverId("a"), serverId("b")];
const NO_ENTRIES = { from: logIndex(1), to: logIndex(1), runs: [], sizes: [], configurations: [] };

/** Alternates between 100 small bodies and 100 large ones. */
const bodyBytes = (index: number): number => (index % 200 < 100 ? 10 : 1000);

/** Passes a log to a `ShapeBuilder`. `bytesBefore[index]` is the true total size of the entries before `index`. */
function recoverLongLog(): { shapes: ReturnType<ShapeBuilder["finish"]>; bytesBefore: number[] } {
  const builder = new ShapeBuilder();
  const bytesBefore = [0, 0];
  for (let from = 1; from <= ENTRIES; from += 1000) {
    const frames = Array.from({ length: 1000 }, (_, at) => entry(from + at, 1, bodyBytes(from + at)));
    builder.add(frames);
    for (const { size } of frames) bytesBefore.push((bytesBefore.at(-1) ?? 0) + size);
  }
  return { shapes: builder.finish(), bytesBefore };
}

function startServer(id: ServerId, entries: RestartEntries): Raft {
  return new Raft(
    { ...DEFAULT_RAFT_LIMITS, id, seed: 1, bootEpoch: 1, heartbeatTicks: 5, electionTimeoutTicks: 50 },
    {
      hardState: { currentTerm: term(1), votedFor: null },
      base: base(0, 0, { ...CONFIGURATION, voters: [A, B] }),
      entries,
      appliedIndex: logIndex(0),
    },
  );
}

/** Reports a server's writes and applies as done at once, and returns the messages that it sends. */
function carryOut(raft: Raft): Message[] {
  const messages: Message[] = [];
  for (let ready = raft.ready(); ready !== null; ready = raft.ready()) {
    messages.push(...ready.sendNow, ...(ready.write?.thenSend ?? []));
    if (ready.apply !== null) raft.step({ kind: "applied", index: logIndex(ready.apply.to - 1) });
    if (ready.write !== null) raft.step({ kind: "persisted", writeSeq: ready.write.writeSeq });
  }
  return messages;
}

/** Ticks A until it leads and B has caught up. Returns the range of entries in each append. */
function replicate(a: Raft, b: Raft): { from: number; to: number }[] {
  const appends: { from: number; to: number }[] = [];
  for (let ticks = 0; b.status().lastIndex <= ENTRIES && ticks < 1000; ticks += 1) {
    a.step({ kind: "tick" });
    const network = carryOut(a);
    for (let message = network.shift(); message !== undefined; message = network.shift()) {
      if (message.kind === "appendRequest")
        appends.push({ from: message.entries.from, to: message.entries.to });
      const receiver = message.to === A ? a : b;
      receiver.step({ kind: "receive", message });
      network.push(...carryOut(receiver));
    }
  }
  return appends;
}

describe("ShapeBuilder with a long log", () => {
  it("approximates old entries' sizes well enough that a leader's appends stay near messageBytesMax", () => {
    const { shapes, bytesBefore } = recoverLongLog();
    expect(shapes).to.include({ from: 1, to: ENTRIES + 1 });
    expect(shapes.sizes.at(1), "the size of the first, among larger ones").to.be.above(entry(1, 1, 10).size);
    expect(shapes.sizes.at(ENTRIES)).to.equal(entry(ENTRIES, 1, bodyBytes(ENTRIES)).size);

    const leader = startServer(A, { ...shapes, configurations: [] });
    const follower = startServer(B, NO_ENTRIES);
    const appends = replicate(leader, follower);
    // A new leader appends one empty entry, which counts as no bytes here.
    const lastIndex = ENTRIES + 1;
    expect(follower.status()).to.include({ lastIndex, commitIndex: lastIndex });
    expect(leader.status()).to.include({ commitIndex: lastIndex, uncommittedBytes: 0 });

    const offsetOf = (index: number): number => bytesBefore[Math.min(index, lastIndex)] ?? 0;
    const largest = Math.max(...appends.map(({ from, to }) => offsetOf(to) - offsetOf(from)));
    const { messageBytesMax } = DEFAULT_RAFT_LIMITS;
    expect(largest).to.be.within(messageBytesMax / 2, messageBytesMax + 2 * 64 * 1024);
  });
});

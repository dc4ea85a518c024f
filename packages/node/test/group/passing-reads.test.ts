// A linearizable read may bypass committed entries that are not applied yet, if they cannot change its result (R28).
// Each test starts all the reads in `SUBJECTS`, and checks which of them have to wait.
import { expect } from "chai";
import { NO_SESSION, encodeInto, encodedSize } from "@raftkv/fsm";
import { prefixRange, singleKey } from "@raftkv/base";
import type { Command, Op as TxnOp } from "@raftkv/fsm";
import { encodeFrame, groupId, logIndex, term } from "raft-ts";
import { PendingReads } from "../../dist/group/reads/pending-reads.js";
import { UnappliedEntries } from "../../dist/group/reads/unapplied-entries.js";
import type { ReadSubject } from "../../dist/group/reads/unapplied-entries.js";

const APPLIED = 10;
const REVISION = 7;
/** The two keys that have a lease, and their lease ids. */
const LEASES: Readonly<Record<string, number>> = { "lease 3": 3, "lease 4": 4 };

const bytes = (text: string): Buffer => Buffer.from(text);
const put = (key: string): TxnOp & Command => ({
  kind: "put",
  key: bytes(key),
  value: bytes("v"),
  lease: 0,
  wantPrevious: false,
});
const DELETION: Command = { kind: "delete", range: prefixRange(bytes("old/")), wantPrevious: false };

/** The reads, by name. The first seven are gets of the key of that name. Revision 0 means the latest. */
const SUBJECTS: Readonly<Record<string, ReadSubject | null>> = {
  ...Object.fromEntries(
    ["a", "b", "old/", "old/1", "old0", "lease 3", "lease 4"].map((key) => [
      key,
      { key: bytes(key), revision: 0 },
    ]),
  ),
  "latest range": { revision: 0 },
  "past range": { revision: REVISION },
  "past old/1": { key: bytes("old/1"), revision: REVISION },
  "next revision": { revision: REVISION + 1 },
  other: null,
};
/** These reads never bypass an entry. */
const ALWAYS_WAITING = ["latest range", "next revision", "other"];

/**
 * Builds `PendingReads` over a store that has yet to apply `commands`. Reads may bypass them after `tickTwice`, which
 * shows that the store is making no progress.
 */
function stalledBefore(commands: readonly Command[]) {
  const frames = commands.map((command, at) => {
    const body = Buffer.alloc(encodedSize(command, NO_SESSION));
    encodeInto(command, NO_SESSION, 0, body, 0);
    return encodeFrame(
      { group: groupId(1), term: term(1), index: logIndex(APPLIED + 1 + at), kind: "command" },
      body,
    );
  });
  const lastIndex = APPLIED + commands.length;
  const state = { appliedIndex: APPLIED, commitIndex: lastIndex };
  const unapplied = new UnappliedEntries({
    store: () => ({
      applied: { index: state.appliedIndex, term: 1 },
      revision: REVISION,
      get: (key) => ({
        key,
        value: key,
        createRevision: 1,
        modRevision: 1,
        version: 1,
        lease: LEASES[Buffer.from(key).toString()] ?? 0,
      }),
    }),
    commitIndex: () => logIndex(state.commitIndex),
    cached: (from, to) => frames.filter(({ index }) => index >= from && index < to),
  });
  const reads = new PendingReads({ leaseHolds: () => true, unapplied });
  /** Starts all reads with this read index. Returns their names in a set, from which each is removed when granted. */
  const ask = (index = lastIndex): Set<string> => {
    const waiting = new Set(Object.keys(SUBJECTS));
    for (const [name, subject] of Object.entries(SUBJECTS)) {
      const granted = (): void => void expect(waiting.delete(name), `${name} is granted once`).to.equal(true);
      reads.add({ subject, granted, refused: () => expect.fail(`${name} is refused`) });
    }
    const readId = reads.takeTurn().readId ?? 0;
    reads.granted(
      { readId, index: logIndex(index), term: term(1), leaseEndMicros: null },
      logIndex(APPLIED - 1),
    );
    return waiting;
  };
  const tickTwice = (): void => {
    reads.tick(0);
    reads.tick(0);
  };
  return { ask, reads, state, tickTwice };
}

/** Returns the reads that wait for `commands`, apart from those that always wait. */
function waitingBehind(...commands: Command[]): string[] {
  const { ask, tickTwice } = stalledBefore(commands);
  const waiting = ask();
  tickTwice();
  return [...waiting].filter((name) => !ALWAYS_WAITING.includes(name));
}

describe("a linearizable read behind entries that are not applied yet (R28)", () => {
  it("waits for a deletion only if it gets a key in the range, or depends on the latest revision", () => {
    const { ask, reads, tickTwice } = stalledBefore([DELETION]);
    const waiting = ask();
    tickTwice();
    expect([...waiting]).to.have.members(["old/", "old/1", ...ALWAYS_WAITING]);
    expect([...ask()], "later ones need no tick").to.have.members([...waiting]);
    reads.applied(logIndex(APPLIED + 1));
    expect([waiting.size, reads.size]).to.deep.equal([0, 0]);
  });

  it("waits if any of the entries writes its key, in any branch of a transaction", () => {
    expect(waitingBehind(DELETION, put("a"))).to.have.members(["old/", "old/1", "a"]);
    const deletion = { kind: "delete", range: singleKey(bytes("b")), wantPrevious: false } as const;
    const nested = { kind: "txn", compares: [], then: [], else: [deletion] } as const;
    expect(waitingBehind({ kind: "txn", compares: [], then: [put("a")], else: [nested] })).to.have.members([
      "a",
      "b",
    ]);
  });

  it("waits for a lease's revocation or expiry only if that may delete its key", () => {
    expect(waitingBehind({ kind: "leaseRevoke", lease: 3 })).to.have.members(["lease 3"]);
    expect(waitingBehind({ kind: "clock" })).to.have.members(["lease 3", "lease 4"]);
    expect(
      waitingBehind({ kind: "leaseKeepAlive", leases: [3] }, { kind: "sessionKeepAlive" }),
    ).to.deep.equal([]);
  });

  it("waits for a compaction if it reads a past revision, and always for an untracked command", () => {
    expect(waitingBehind({ kind: "compact", revision: 1 })).to.have.members(["past range", "past old/1"]);
    const all = Object.keys(SUBJECTS).filter((name) => !ALWAYS_WAITING.includes(name));
    expect(
      waitingBehind({ kind: "settingsChange", settings: { answerBytesMax: 1_000_000 } }),
    ).to.have.members(all);
  });

  it("waits on a follower until the commit index has reached its read index", () => {
    const { ask, state, tickTwice } = stalledBefore([DELETION, put("a")]);
    state.commitIndex -= 1;
    const waiting = ask();
    tickTwice();
    expect(waiting).to.include("b");
    state.commitIndex += 1;
    tickTwice();
    expect(waiting).not.to.include("b");
  });

  it("is granted once the store has reached its read index, even in the middle of a batch", () => {
    const { ask, state, tickTwice } = stalledBefore([put("a"), DELETION]);
    const waiting = ask(APPLIED + 1);
    tickTwice();
    expect(waiting).to.include("a");
    state.appliedIndex += 1;
    tickTwice();
    expect([...waiting]).to.deep.equal([]);
  });
});

import { expect } from "chai";
import { NO_SESSION, encodeInto, encodedSize, rangeOfKey } from "@raftkv/fsm";
import type { Command, Op as TxnOp } from "@raftkv/fsm";
import { prefixRange } from "@raftkv/protocol";
import { encodeFrame, groupId, logIndex, term } from "raft-ts";
import { PendingReads } from "../../dist/group/reads/pending-reads.js";
import { UnappliedEntries } from "../../dist/group/reads/unapplied-entries.js";
import type { ReadSubject } from "../../dist/group/reads/unapplied-entries.js";

const APPLIED = 10;
const REVISION = 7;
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
/** These wait for any entry. */
const ALWAYS = ["latest range", "next revision", "other"];

/** Reads beside a store that stands still before `commands`. */
function standing(commands: readonly Command[]) {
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
  /** Asks for all subjects, and returns the names of those that wait. Each goes from there when it is granted. */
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

function waitingBehind(...commands: Command[]): string[] {
  const { ask, tickTwice } = standing(commands);
  const waiting = ask();
  tickTwice();
  return [...waiting].filter((name) => !ALWAYS.includes(name));
}

describe("a linearizable read behind entries that are not applied yet (R28)", () => {
  it("waits for a deletion only if it reads a key in its range, or tells the latest revision", () => {
    const { ask, reads, tickTwice } = standing([DELETION]);
    const waiting = ask();
    tickTwice();
    expect([...waiting]).to.have.members(["old/", "old/1", ...ALWAYS]);
    expect([...ask()], "later ones need no tick").to.have.members([...waiting]);
    reads.applied(logIndex(APPLIED + 1));
    expect([waiting.size, reads.size]).to.deep.equal([0, 0]);
  });

  it("waits for what stands behind the deletion, in any branch of a transaction", () => {
    expect(waitingBehind(DELETION, put("a"))).to.have.members(["old/", "old/1", "a"]);
    const deletion = { kind: "delete", range: rangeOfKey(bytes("b")), wantPrevious: false } as const;
    const nested = { kind: "txn", compares: [], then: [], else: [deletion] } as const;
    expect(waitingBehind({ kind: "txn", compares: [], then: [put("a")], else: [nested] })).to.have.members([
      "a",
      "b",
    ]);
  });

  it("waits for the end of a lease only if its key may go with it", () => {
    expect(waitingBehind({ kind: "leaseRevoke", lease: 3 })).to.have.members(["lease 3"]);
    expect(waitingBehind({ kind: "clock" })).to.have.members(["lease 3", "lease 4"]);
    expect(
      waitingBehind({ kind: "leaseKeepAlive", leases: [3] }, { kind: "sessionKeepAlive" }),
    ).to.deep.equal([]);
  });

  it("waits for a compaction if it reads the past, and for any command whose effects are not followed", () => {
    expect(waitingBehind({ kind: "compact", revision: 1 })).to.have.members(["past range", "past old/1"]);
    const all = Object.keys(SUBJECTS).filter((name) => !ALWAYS.includes(name));
    expect(
      waitingBehind({ kind: "settingsChange", settings: { answerBytesMax: 1_000_000 } }),
    ).to.have.members(all);
  });

  it("waits on a follower until that knows its entries to be the committed ones", () => {
    const { ask, state, tickTwice } = standing([DELETION, put("a")]);
    state.commitIndex -= 1;
    const waiting = ask();
    tickTwice();
    expect(waiting).to.include("b");
    state.commitIndex += 1;
    tickTwice();
    expect(waiting).not.to.include("b");
  });

  it("of any kind goes once the store has its index, though the applier's batch goes on", () => {
    const { ask, state, tickTwice } = standing([put("a"), DELETION]);
    const waiting = ask(APPLIED + 1);
    tickTwice();
    expect(waiting).to.include("a");
    state.appliedIndex += 1;
    tickTwice();
    expect([...waiting]).to.deep.equal([]);
  });
});

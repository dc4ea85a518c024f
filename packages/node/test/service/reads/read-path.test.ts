import { expect } from "chai";
import { setImmediate } from "node:timers/promises";
import { CompactedError, StoreClosedError } from "@raftkv/store";
import { ReadPath } from "../../../dist/service/reads/read-path.js";
import type { ReadRequest } from "../../../dist/group/reads/pending-reads.js";
import type { Reader } from "../../../dist/service/reads/read-path.js";
import { withSetClock } from "../../support/set-clock.js";
import { standIn } from "../../support/stand-in.js";

// `ReadPath` has a read confirmed by the leader, authorizes and runs it, and sends the result. Linearizable reads wait
// in `unconfirmed` until the test grants them a "permit". If that is no longer valid, as when the leader's lease has
// ended, the read must be confirmed again by a majority.

const ignore = () => undefined;
const VALID_PERMIT = { isValid: () => true };
const EXPIRED_PERMIT = { isValid: () => false };

function newNode() {
  const events: string[] = [];
  const unconfirmed: ReadRequest[] = [];
  const reader = { closed: false, isBehind: false, largeAnswerAtMs: -Infinity } satisfies Reader;
  const counts = { short: 0, long: 0, timed: 0 };
  const node = { hasFailed: false };
  const group = {
    hasData: true,
    activity: { noteRead: () => (counts.short += 1), noteLongRead: () => (counts.long += 1) },
    willRead: ignore,
    read: (read: ReadRequest) => unconfirmed.push(read),
    readByMajority: () => events.push("asked majority"),
  };
  const serving = { group, store: {}, data: { replica: { machine: {} } } };
  const path = new ReadPath({
    waitingMax: 9,
    serving: () => (node.hasFailed ? null : standIn(serving)),
    whyNot: () => "",
    timings: standIn({ read: { observe: () => (counts.timed += 1) } }),
    onFailed: () => events.push("failed"),
  });

  /** By default, the read is small and serializable. Its result is the size of its reply. */
  function serve(read = {}, expiresAtMs = Infinity): void {
    path.serve(
      {
        linearizable: false,
        isLarge: false,
        subject: null,
        denial: () => null,
        run: () => 1,
        send(bytes: number) {
          events.push("sent");
          return bytes;
        },
        refused: ({ code }) => events.push(code),
        ...read,
      },
      reader,
      0,
      expiresAtMs,
    );
  }
  return { counts, events, group, node, reader, serve, serving, unconfirmed };
}

describe("ReadPath", () => {
  for (const { answer, read } of [
    { answer: "sent", read: {} },
    { answer: "PERMISSION_DENIED", read: { denial: () => ({ code: "PERMISSION_DENIED" }) } },
    { answer: "COMPACTED", read: { run: () => Promise.reject(new CompactedError(1, 2)) } },
  ])
    it(`ends a read as ${answer} only while its permit is valid (R19)`, async () => {
      const { events, serve, unconfirmed } = newNode();
      serve({ ...read, linearizable: true });
      unconfirmed[0]?.granted(standIn(EXPIRED_PERMIT));
      await setImmediate();
      unconfirmed[0]?.granted(standIn(VALID_PERMIT));
      await setImmediate();
      expect(events).to.deep.equal(["asked majority", answer]);
    });

  it("tells a late read from one that no leader confirmed", () => {
    const { events, serve, unconfirmed } = newNode();
    for (const isLate of [true, false]) {
      serve({ linearizable: true });
      unconfirmed.pop()?.refused(isLate);
    }
    expect(events).to.deep.equal(["TIMEOUT", "UNAVAILABLE"]);
  });

  it("serves only serializable reads while a snapshot arrives, and none while it is installed", () => {
    const { events, group, serve, serving } = newNode();
    Object.assign(group, { data: { snapshots: { progress: "receiving" } } });
    serve({ linearizable: true });
    serve();
    // The node has no store while the snapshot is installed.
    Object.assign(serving, { store: null });
    serve();
    expect(events).to.deep.equal(["UNAVAILABLE", "sent", "UNAVAILABLE"]);
  });

  it("serves no client that has left or does not read its replies (C7)", () => {
    for (const { state, expected } of [
      { state: { closed: true }, expected: [] },
      { state: { isBehind: true }, expected: ["OVERLOADED"] },
    ]) {
      const { events, reader, serve } = newNode();
      Object.assign(reader, state);
      serve();
      expect(events).to.deep.equal(expected);
    }
  });

  it("queues a client's reads for a second after a reply of 64 KiB", () =>
    withSetClock(async (pass) => {
      for (const { bytes, afterMs, isQueued } of [
        { bytes: 64 * 1024 - 1, afterMs: 0, isQueued: false },
        { bytes: 64 * 1024, afterMs: 999, isQueued: true },
        { bytes: 64 * 1024, afterMs: 1_000, isQueued: false },
      ]) {
        const { events, serve } = newNode();
        serve({ run: () => bytes });
        pass(afterMs);
        // Only the queue looks at the deadline, so an overdue read times out if it is queued, and is sent if not.
        const overdueMs = 0;
        serve({}, overdueMs);
        await setImmediate();
        expect(events).to.deep.equal(["sent", isQueued ? "TIMEOUT" : "sent"]);
      }
    }));

  it("reports an unexpected error of a read", () => {
    const { events, serve } = newNode();
    serve({
      run() {
        throw new Error("unexpected");
      },
    });
    expect(events).to.deep.equal(["failed"]);
  });

  it("refuses a read whose store was closed under it, without failing the node", async () => {
    const { events, serve } = newNode();
    serve({ run: () => Promise.reject(new StoreClosedError()) });
    await setImmediate();
    expect(events).to.deep.equal(["UNAVAILABLE"]);
  });

  it("refuses a read at once on a witness, and on a node that has failed", () => {
    const { events, group, node, serve } = newNode();
    group.hasData = false;
    serve({ linearizable: true });
    node.hasFailed = true;
    serve({ linearizable: true });
    expect(events).to.deep.equal(["UNAVAILABLE", "UNAVAILABLE"]);
  });

  it("refuses a read that must be confirmed again if the node has failed meanwhile", () => {
    const { events, node, serve, unconfirmed } = newNode();
    function failWhileReading(): number {
      node.hasFailed = true;
      return 1;
    }
    serve({ linearizable: true, run: failWhileReading });
    unconfirmed[0]?.granted(standIn(EXPIRED_PERMIT));
    expect(events).to.deep.equal(["UNAVAILABLE"]);
  });

  it("times a read once, even if it is confirmed twice", () => {
    const { counts, serve, unconfirmed } = newNode();
    serve({ linearizable: true });
    unconfirmed[0]?.granted(standIn(EXPIRED_PERMIT));
    unconfirmed[0]?.granted(standIn(VALID_PERMIT));
    expect(counts.timed).to.equal(1);
  });

  it("tells the group whether a read is short or long", () => {
    const { counts, serve } = newNode();
    for (const isLarge of [true, true, false]) serve({ isLarge });
    expect(counts).to.include({ long: 2, short: 1 });
  });

  describe("while eight large reads are running (C5, C7)", () => {
    /** `finish` ends the eight reads, which add nothing to `events`, and lets the queued reads run. */
    function busyNode() {
      const parts = newNode();
      const finishers: (() => void)[] = [];
      const run = () => new Promise<void>((resolve) => finishers.push(resolve));
      for (let started = 0; started < 8; started += 1) parts.serve({ isLarge: true, run, send: () => 1 });
      async function finish(): Promise<void> {
        for (const finishRead of finishers) finishRead();
        await setImmediate();
      }
      return { ...parts, finish };
    }

    it("queues another large read", async () => {
      const { events, finish, serve } = busyNode();
      serve({ isLarge: true });
      expect(events).to.deep.equal([]);
      await finish();
      expect(events).to.deep.equal(["sent"]);
    });

    it("queues a new client's read, unless its reply is always small", () => {
      const { events, reader, serve } = busyNode();
      // A client is new while `largeAnswerAtMs` is null.
      Object.assign(reader, { largeAnswerAtMs: null });
      serve();
      expect(events).to.deep.equal([]);
      serve({ isAlwaysSmall: true });
      expect(events).to.deep.equal(["sent"]);
    });

    for (const { what, state, expected } of [
      { what: "has left", state: { closed: true }, expected: [] },
      { what: "has stopped reading its replies", state: { isBehind: true }, expected: ["OVERLOADED"] },
    ])
      it(`does not run a queued read whose client ${what}`, async () => {
        const { events, finish, reader, serve } = busyNode();
        serve({ isLarge: true });
        Object.assign(reader, state);
        await finish();
        expect(events).to.deep.equal(expected);
      });
  });

  it("sends a large reply in every turn while only large reads arrive (C5)", async () => {
    const { events, serve } = newNode();
    // A reply of this size uses up what one turn of the event loop may send.
    const wholeTurn = { isLarge: true, run: () => 512 * 1024 };
    serve(wholeTurn);
    serve(wholeTurn);
    expect(events).to.deep.equal(["sent"]);
    await setImmediate();
    expect(events).to.deep.equal(["sent", "sent"]);
  });
});

import { mock } from "node:test";
import { stopClock } from "@raftkv/kit";
import { expect } from "chai";
import { setImmediate } from "node:timers/promises";
import { CompactedError, StoreClosedError } from "@raftkv/store";
import { Scheduler } from "../../../dist/scheduling/scheduler.js";
import { ClientAdmission } from "../../../dist/service/scheduling/client-admission.js";
import { Timings } from "../../../dist/base/timings.js";
import type { ServingGroup } from "../../../dist/group/serving.js";
import { ReadPath } from "../../../dist/service/reads/read-path.js";
import type { ReadRequest } from "../../../dist/group/reads/pending-reads.js";
import type { PathRead, Reader } from "../../../dist/service/reads/read-path.js";
import { soleLeader } from "../../support/sole-leader.js";
import type { SoleLeader } from "../../support/sole-leader.js";

// `ReadPath` has a read confirmed by the leader, authorizes and runs it, and sends the result. Linearizable reads wait
// in `unconfirmed` until the test grants them a "permit". If that is no longer valid, as when the leader's lease has
// ended, the read must be confirmed again by a majority.

const VALID_PERMIT = { isValid: () => true };
const EXPIRED_PERMIT = { isValid: () => false };

function newNode(leader: SoleLeader) {
  const events: string[] = [];
  const unconfirmed: ReadRequest[] = [];
  const scheduler = new Scheduler({ requests: 1, bytes: 1 });
  const newAdmission = () => new ClientAdmission(scheduler, () => undefined);
  const reader = { closed: false, isBehind: false, admission: newAdmission() } satisfies Reader;
  reader.admission.replied(0, null);
  const timings = new Timings();
  const { group } = leader;
  const node: { serving: ServingGroup | null } = { serving: leader.serving };
  mock.method(group, "read", (read: ReadRequest) => void unconfirmed.push(read));
  mock.method(group, "readByMajority", () => void events.push("asked majority"));
  const path = new ReadPath({
    waitingMax: 9,
    serving: () => node.serving,
    whyNot: () => "",
    timings,
    onFailed: () => events.push("failed"),
  });

  /** By default, the read is small and serializable. Its result is the size of its reply. */
  function serve(read: Partial<PathRead> = {}, expiresAtMs = Infinity): void {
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
  return { newAdmission, events, group, node, reader, serve, timings, unconfirmed };
}

describe("ReadPath", () => {
  const leader = soleLeader();

  for (const { answer, read } of [
    { answer: "sent", read: {} },
    {
      answer: "PERMISSION_DENIED",
      read: { denial: () => ({ code: "PERMISSION_DENIED", message: "" }) as const },
    },
    { answer: "COMPACTED", read: { run: () => Promise.reject(new CompactedError(1, 2)) } },
  ])
    it(`ends a read as ${answer} only while its permit is valid (R19)`, async () => {
      const { events, serve, unconfirmed } = newNode(leader());
      serve({ ...read, linearizable: true });
      unconfirmed[0]?.granted(EXPIRED_PERMIT);
      await setImmediate();
      unconfirmed[0]?.granted(VALID_PERMIT);
      await setImmediate();
      expect(events).to.deep.equal(["asked majority", answer]);
    });

  it("tells a late read from one that no leader confirmed", () => {
    const { events, serve, unconfirmed } = newNode(leader());
    for (const isLate of [true, false]) {
      serve({ linearizable: true });
      unconfirmed.pop()?.refused(isLate);
    }
    expect(events).to.deep.equal(["TIMEOUT", "UNAVAILABLE"]);
  });

  it("serves only serializable reads while a snapshot arrives, and none while it is installed", () => {
    const { events, node, serve } = newNode(leader());
    mock.getter(leader().group.data?.snapshots ?? expect.fail(), "progress", () => "receiving");
    serve({ linearizable: true });
    serve();
    // The node has no store while the snapshot is installed.
    node.serving = { ...leader().serving, store: null };
    serve();
    expect(events).to.deep.equal(["UNAVAILABLE", "sent", "UNAVAILABLE"]);
  });

  it("serves no client that has left or does not read its replies (C7)", () => {
    for (const { state, expected } of [
      { state: { closed: true }, expected: [] },
      { state: { isBehind: true }, expected: ["OVERLOADED"] },
    ]) {
      const { events, reader, serve } = newNode(leader());
      Object.assign(reader, state);
      serve();
      expect(events).to.deep.equal(expected);
    }
  });

  it("queues a client's reads for a while after a large reply", async () => {
    const clock = stopClock();
    clock.nowMs = 1;
    for (const { bytes, afterMs, isQueued } of [
      { bytes: 1_000, afterMs: 0, isQueued: false },
      { bytes: 64 * 1024, afterMs: 100, isQueued: true },
      { bytes: 64 * 1024, afterMs: 5_000, isQueued: false },
    ]) {
      const { events, serve } = newNode(leader());
      serve({ run: () => bytes });
      clock.pass(afterMs);
      // Only the queue looks at the deadline, so an overdue read times out if it is queued, and is sent if not.
      const overdueMs = 0;
      serve({}, overdueMs);
      await setImmediate();
      expect(events).to.deep.equal(["sent", isQueued ? "TIMEOUT" : "sent"]);
    }
  });

  it("reports an unexpected error of a read", () => {
    const { events, serve } = newNode(leader());
    serve({
      run() {
        throw new Error("unexpected");
      },
    });
    expect(events).to.deep.equal(["failed"]);
  });

  it("refuses a read whose store was closed under it, without failing the node", async () => {
    const { events, serve } = newNode(leader());
    serve({ run: () => Promise.reject(new StoreClosedError()) });
    await setImmediate();
    expect(events).to.deep.equal(["UNAVAILABLE"]);
  });

  it("refuses a read at once on a witness, and on a node that has failed", () => {
    const { events, group, node, serve } = newNode(leader());
    mock.getter(group, "hasData", () => false);
    serve({ linearizable: true });
    node.serving = null;
    serve({ linearizable: true });
    expect(events).to.deep.equal(["UNAVAILABLE", "UNAVAILABLE"]);
  });

  it("refuses a read that must be confirmed again if the node has failed meanwhile", () => {
    const { events, node, serve, unconfirmed } = newNode(leader());
    function failWhileReading(): number {
      node.serving = null;
      return 1;
    }
    serve({ linearizable: true, run: failWhileReading });
    unconfirmed[0]?.granted(EXPIRED_PERMIT);
    expect(events).to.deep.equal(["UNAVAILABLE"]);
  });

  it("times a read once, even if it is confirmed twice", () => {
    const { serve, timings, unconfirmed } = newNode(leader());
    serve({ linearizable: true });
    unconfirmed[0]?.granted(EXPIRED_PERMIT);
    unconfirmed[0]?.granted(VALID_PERMIT);
    expect(timings.read.count).to.equal(1);
  });

  it("counts one long read as activity, but not one short read", () => {
    const { group, serve } = newNode(leader());
    const noteLongRead = mock.method(group.activity, "noteLongRead");
    for (const isLarge of [true, false]) serve({ isLarge });
    expect(noteLongRead.mock.callCount()).to.equal(1);
  });

  describe("while eight large reads are running (C5, C7)", () => {
    /** `finish` ends the eight reads, which add nothing to `events`, and lets the queued reads run. */
    function busyNode() {
      const parts = newNode(leader());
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
      const { events, newAdmission, reader, serve } = busyNode();
      reader.admission = newAdmission();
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
    const { events, serve } = newNode(leader());
    // A reply of this size uses up what one turn of the event loop may send.
    const wholeTurn = { isLarge: true, run: () => 512 * 1024 };
    serve(wholeTurn);
    serve(wholeTurn);
    expect(events).to.deep.equal(["sent"]);
    await setImmediate();
    expect(events).to.deep.equal(["sent", "sent"]);
  });
});

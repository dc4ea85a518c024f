import { expect } from "chai";
import { setImmediate } from "node:timers/promises";
import { CompactedError } from "@raftkv/store";
import { ReadPath } from "../../../dist/service/reads/read-path.js";
import type { ReadRequest } from "../../../dist/group/reads/pending-reads.js";
import type { Reader } from "../../../dist/service/reads/read-path.js";
import { withSetClock } from "../../support/set-clock.js";
import { standIn } from "../../support/stand-in.js";

// `ReadPath` has a read confirmed by the leader, authorizes and runs it, and sends the result. Linearizable reads wait
// in `unconfirmed` until the test grants them a "permit". If that is no longer valid, as when the leader's lease has
// ended, the read must be confirmed again by a majority.

const ignore = () => undefined;

function newNode() {
  const events: string[] = [];
  const unconfirmed: ReadRequest[] = [];
  const reader = { closed: false, isBehind: false, largeAnswerAtMs: -Infinity } satisfies Reader;
  const group = {
    hasData: true,
    activity: { noteRead: ignore, noteLongRead: ignore },
    willRead: ignore,
    read: (read: ReadRequest) => unconfirmed.push(read),
    readByMajority: () => events.push("asked majority"),
  };
  const serving = { group, store: {}, data: { replica: { machine: {} } } };
  const path = new ReadPath({
    waitingMax: 9,
    serving: () => standIn(serving),
    whyNot: () => "",
    timings: standIn({ read: { observe: ignore } }),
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
  return { events, group, reader, serve, serving, unconfirmed };
}

describe("ReadPath", () => {
  for (const [answer, read] of [
    ["sent", {}],
    ["PERMISSION_DENIED", { denial: () => ({ code: "PERMISSION_DENIED" }) }],
    ["COMPACTED", { run: () => Promise.reject(new CompactedError(1, 2)) }],
  ] as const)
    it(`ends a read as ${answer} only while its permit is valid (R19)`, async () => {
      const { events, serve, unconfirmed } = newNode();
      serve({ ...read, linearizable: true });
      for (const isValid of [false, true]) {
        unconfirmed[0]?.granted(standIn({ isValid: () => isValid }));
        await setImmediate();
      }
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
    Object.assign(serving, { store: null });
    serve();
    expect(events).to.deep.equal(["UNAVAILABLE", "sent", "UNAVAILABLE"]);
  });

  it("serves no client that has left or does not read its replies (C7)", () => {
    for (const [state, expected] of [
      [{ closed: true }, []],
      [{ isBehind: true }, ["OVERLOADED"]],
    ]) {
      const { events, reader, serve } = newNode();
      Object.assign(reader, state);
      serve();
      expect(events).to.deep.equal(expected);
    }
  });

  it("queues a client's reads for a second after a reply of 64 KiB", () =>
    withSetClock(async (pass) => {
      for (const [bytes, afterMs, isQueued] of [
        [65_535, 0, false],
        [65_536, 999, true],
        [65_536, 1_000, false],
      ] as const) {
        const { events, serve } = newNode();
        serve({ run: () => bytes });
        pass(afterMs);
        // Only the queue looks at the deadline.
        serve({}, 0);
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
});

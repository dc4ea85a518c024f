import { peerMessageToWire } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import type { WirePeerMessage } from "@raftkv/protocol/peer";
import { logIndex, serverId } from "raft-ts";
import { HeldAppends } from "../../../dist/group/outgoing/held-appends.js";
import { appendAfter } from "../../support/core-values.js";

const KIB = 1024;
const NEVER_MS = 1e9;

/**
 * Builds a `HeldAppends` that delays appends for up to `maxMs`, with commit index 5. The messages have names,
 * and `left` records those that were released.
 */
function heldAppends(maxMs: number) {
  const left: string[] = [];
  const names = new Map<WirePeerMessage, string>();
  const take = (peer: string): string =>
    held
      .take(serverId(peer))
      .map((wire) => names.get(wire))
      .join(" ");
  const held: HeldAppends = new HeldAppends({
    maxMs,
    commitIndex: () => logIndex(5),
    release: (peer) => void left.push(`${peer}: ${take(peer)}`),
  });
  const hold = (peer: string, name: string, { bytes = 10, lastIndex = 5 } = {}): boolean => {
    const wire = peerMessageToWire(appendAfter(0, Buffer.alloc(0)));
    names.set(wire, name);
    return held.delay(serverId(peer), [wire], bytes, logIndex(lastIndex));
  };
  return { hold, left, take };
}

describe("HeldAppends (C5)", () => {
  it("releases each member's appends in order after maxMs", async () => {
    const { hold, left } = heldAppends(2);
    for (const name of ["1", "2"]) for (const peer of ["b", "c", "d"]) hold(peer, `${peer}${name}`);
    await until("all have left", () => left.length === 3);
    expect(left).to.deep.equal(["b: b1 b2", "c: c1 c2", "d: d1 d2"]);
  });

  it("releases appends early only if their entries are still uncommitted", async () => {
    const { hold, left, take } = heldAppends(NEVER_MS);
    hold("b", "b1");
    hold("c", "c1", { lastIndex: 6 });
    try {
      await until("one has left", () => left.length > 0);
      expect(left).to.deep.equal(["c: c1"]);
    } finally {
      // Take the held appends, because they would keep a timer running.
      take("c");
      expect(take("b")).to.equal("b1");
    }
  });

  it("delays at most 256 KiB for each member", () => {
    const { hold, take } = heldAppends(NEVER_MS);
    const large = { bytes: 100 * KIB };
    const areHeld = ["b", "b", "c", "b", "c"].map((peer, at) => hold(peer, `${at}`, large));
    expect([take("b"), take("c")]).to.deep.equal(["0 1", "2 4"]);
    expect(areHeld).to.deep.equal([true, true, true, false, true]);
  });
});

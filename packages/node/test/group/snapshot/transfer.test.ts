import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { Transfer } from "../../../dist/group/snapshot/transfer.js";
import { announcementOf, baseAt } from "../../support/core-values.js";
import { readerOf } from "./sender-parts.js";

// A `Transfer` streams one snapshot to one follower. `acknowledged` and `resume` take the next chunk that the follower
// needs, and the time. A transfer `isFresh` until a chunk is acknowledged.

/** Begins a stream of ten chunks. `sent` returns the numbers of those sent since its last call. */
function stream(chunk = async (number: number) => (number < 10 ? Buffer.alloc(1) : null)) {
  const numbers: number[] = [];
  const failures: unknown[] = [];
  const transfer = new Transfer({
    id: 1,
    announced: announcementOf(10),
    base: baseAt(10),
    askedMs: 0,
    reader: readerOf([], { chunk }),
    bandwidth: new Bandwidth(1e12),
    isUnlimited: () => false,
    send: (body) => body.kind === "chunk" && numbers.push(body.number),
    onSent() {},
    onFailed: (error) => failures.push(error),
  });
  transfer.begin();
  return { failures, transfer, sent: () => nextTurn().then(() => numbers.splice(0).join("")) };
}

describe("Transfer (S10)", () => {
  it("stays eight chunks ahead of the acknowledgements", async () => {
    const { sent, transfer } = stream();
    expect([await sent(), transfer.isFresh]).to.deep.equal(["01234567", true]);
    transfer.acknowledged(1, 0);
    transfer.acknowledged(0, 0);
    expect([await sent(), transfer.isFresh]).to.deep.equal(["8", false]);
  });

  it("resends after a timeout that doubles", async () => {
    const { sent, transfer } = stream();
    await sent();
    transfer.acknowledged(7, 0);
    await sent();
    for (const [nowMs, numbers] of [
      [249, ""],
      [250, "789"],
      [749, ""],
      [750, "789"],
    ] as const) {
      transfer.resume(7, nowMs);
      expect(await sent()).to.equal(numbers);
    }
  });

  it("does not send the chunk that it was reading when it was closed", async () => {
    const { sent, transfer } = stream();
    await transfer.close();
    expect(await sent()).to.equal("");
  });

  it("reports a failed read only while it is open", async () => {
    for (const isOpen of [true, false]) {
      const { failures, sent, transfer } = stream(() => Promise.reject(new Error("unreadable")));
      if (!isOpen) await transfer.close();
      await sent();
      expect(failures).to.have.length(isOpen ? 1 : 0);
    }
  });

  it("reads each chunk once, even if acknowledgements arrive during the read", async () => {
    const read: number[] = [];
    const { sent, transfer } = stream(async (number) => {
      read.push(number);
      return Buffer.alloc(1);
    });
    await sent();
    transfer.acknowledged(1, 0);
    transfer.acknowledged(2, 0);
    await sent();
    expect(read.join("")).to.equal("0123456789");
  });

  it("skips no chunk when it is rewound during a read", async () => {
    let isRewound = false;
    const { sent, transfer } = stream(async (number) => {
      if (number === 2 && !isRewound) {
        isRewound = true;
        transfer.resume(0, 10_000);
      }
      return number < 4 ? Buffer.alloc(1) : null;
    });
    expect(await sent()).to.equal("010123");
  });
});

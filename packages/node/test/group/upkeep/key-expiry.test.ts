import { expect } from "chai";
import type { Command, DueKey, ExpiringKeys } from "@raftkv/fsm";
import { KeyExpiry } from "../../../dist/group/upkeep/key-expiry.js";

describe("the leader's look for keys that are due (F9)", () => {
  let keys: DueKey[];
  let expiry: KeyExpiry;
  let earliestMs: number;

  beforeEach(() => {
    keys = [];
    earliestMs = Infinity;
    const source: Pick<ExpiringKeys, "between" | "takeEarliestMs"> = {
      between: async (from, toMs, maxKeys) => ({
        keys: keys.filter(({ dueMs }) => dueMs >= from.dueMs && dueMs < toMs).slice(0, maxKeys),
        more: false,
      }),
      takeEarliestMs: () => {
        const taken = earliestMs;
        earliestMs = Infinity;
        return taken;
      },
    };
    expiry = new KeyExpiry(source as ExpiringKeys);
  });

  /** Asks again once a look that the first question began has ended. */
  async function next(nowMs: number, appliedMs: number): Promise<Command | null> {
    const command = expiry.next(nowMs, appliedMs);
    if (command !== null) return command;
    await new Promise((resolve) => setImmediate(resolve));
    return expiry.next(nowMs, appliedMs);
  }

  it("tells an idle log the time while a key waits, so that the next leader goes on from there", async () => {
    keys = [{ key: Buffer.from("k"), dueMs: 10_000 }];
    expect(await next(100, 0)).to.equal(null);
    expect(await next(300, 0)).to.deep.equal({ kind: "clock" });
  });

  it("proposes nothing while no key has a time", async () => {
    expect(await next(1_000_000, 0)).to.equal(null);
  });

  it("finds a key whose put was applied after a look that went past its time, and again if its entry was lost", async () => {
    await next(500, 100);
    keys = [{ key: Buffer.from("k"), dueMs: 101 }];
    earliestMs = 101;
    for (const attempt of [1, 2])
      expect(await next(600, 600), `attempt ${attempt}`).to.deep.equal({
        kind: "expire",
        keys: [Buffer.from("k")],
      });
  });
});

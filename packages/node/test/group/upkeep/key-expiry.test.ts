import { expect } from "chai";
import type { Command, DueKey, ExpiringKeys } from "@raftkv/fsm";
import { KeyExpiry } from "../../../dist/group/upkeep/key-expiry.js";

const order = (a: DueKey, b: DueKey): number => a.dueMs - b.dueMs || Buffer.compare(a.key, b.key);

describe("the leader's look for keys that are due (F9)", () => {
  let keys: DueKey[];
  let expiry: KeyExpiry;
  let earliestMs: number;

  beforeEach(() => {
    keys = [];
    earliestMs = Infinity;
    const source: Pick<ExpiringKeys, "between" | "takeEarliestMs"> = {
      between: async (from, toMs, maxKeys) => ({
        keys: keys.filter((found) => order(found, from) >= 0 && found.dueMs < toMs).slice(0, maxKeys),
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

  it("finds a key that is put before one which it has named ahead of the applied time", async () => {
    keys = [{ key: Buffer.from("z"), dueMs: 101 }];
    expect(await next(500, 100)).to.deep.equal({ kind: "expire", keys: [Buffer.from("z")] });
    keys = [{ key: Buffer.from("a"), dueMs: 101 }];
    expect(await next(600, 600)).to.deep.equal({ kind: "expire", keys: [Buffer.from("a")] });
  });

  it("names each of many keys of one due time, also those of an entry that was lost", async () => {
    keys = Array.from({ length: 2_500 }, (_, at) => ({ key: Buffer.from(String(10_000 + at)), dueMs: 50 }));
    for (let entry = 0; entry < 100; entry += 1) {
      const command = await next(100 + entry, 100 + entry);
      if (command?.kind !== "expire" || entry === 3) continue;
      const named = new Set(command.keys);
      keys = keys.filter(({ key }) => !named.has(key));
    }
    expect(keys).to.have.length(0);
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

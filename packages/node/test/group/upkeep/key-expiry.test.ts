import { expect } from "chai";
import type { Command, DueKey, ExpiringKeys } from "@raftkv/fsm";
import { KeyExpiry } from "../../../dist/group/upkeep/key-expiry.js";

const order = (a: DueKey, b: DueKey): number => a.dueMs - b.dueMs || Buffer.compare(a.key, b.key);

describe("KeyExpiry (F9)", () => {
  let keys: DueKey[];
  let expiry: KeyExpiry;
  /** The state machine reports this as the earliest expiry that a put has set since it was last asked. */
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

  /**
   * Returns the command that the leader would propose, after waiting for a scan if one starts. `appliedMs` is the time
   * of the last applied entry.
   */
  async function next(nowMs: number, appliedMs: number): Promise<Command | null> {
    const command = expiry.next(nowMs, appliedMs);
    if (command !== null) return command;
    await new Promise((resolve) => setImmediate(resolve));
    return expiry.next(nowMs, appliedMs);
  }

  it("proposes clock entries while a TTL runs, so that a new leader resumes from a recent time", async () => {
    keys = [{ key: Buffer.from("k"), dueMs: 10_000 }];
    expect(await next(100, 0)).to.equal(null);
    expect(await next(300, 0)).to.deep.equal({ kind: "clock" });
  });

  it("proposes nothing while no key has a TTL", async () => {
    expect(await next(1_000_000, 0)).to.equal(null);
  });

  it("finds a new key that sorts before one that it has expired ahead of the applied time", async () => {
    keys = [{ key: Buffer.from("z"), dueMs: 101 }];
    expect(await next(500, 100)).to.deep.equal({ kind: "expire", keys: [Buffer.from("z")] });
    keys = [{ key: Buffer.from("a"), dueMs: 101 }];
    expect(await next(600, 600)).to.deep.equal({ kind: "expire", keys: [Buffer.from("a")] });
  });

  it("expires all of 2,500 keys with one due time, even if one of its entries is lost", async () => {
    keys = Array.from({ length: 2_500 }, (_, at) => ({ key: Buffer.from(String(10_000 + at)), dueMs: 50 }));
    for (let entry = 0; entry < 100; entry += 1) {
      const command = await next(100 + entry, 100 + entry);
      if (command?.kind !== "expire" || entry === 3) continue;
      const named = new Set(command.keys);
      keys = keys.filter(({ key }) => !named.has(key));
    }
    expect(keys).to.have.length(0);
  });

  it("finds a key that was put after a scan passed its due time, and again if the entry is lost", async () => {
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

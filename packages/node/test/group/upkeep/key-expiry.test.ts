import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import type { Command, DueKey } from "@raftkv/fsm";
import { KeyExpiry } from "../../../dist/group/upkeep/key-expiry.js";
import type { DueKeys } from "../../../dist/group/upkeep/key-expiry.js";

const order = (a: DueKey, b: DueKey): number => a.dueMs - b.dueMs || Buffer.compare(a.key, b.key);

/** Fakes the state machine's index of the keys that have a TTL. */
class FakeExpiringKeys implements DueKeys {
  keys: DueKey[] = [];
  /** The earliest due time that a put has set since `takeEarliestMs` was last called. */
  earliestPutMs = Infinity;

  async between(from: DueKey, toMs: number, maxKeys: number) {
    const found = this.keys.filter((key) => order(key, from) >= 0 && key.dueMs < toMs);
    return { keys: found.slice(0, maxKeys), more: false };
  }

  takeEarliestMs(): number {
    const taken = this.earliestPutMs;
    this.earliestPutMs = Infinity;
    return taken;
  }
}

function setUp() {
  const index = new FakeExpiringKeys();
  const expiry = new KeyExpiry(index);
  /** Returns the leader's next command, after a scan if one starts. `appliedMs` is the last applied entry's time. */
  async function proposed({
    nowMs,
    appliedMs,
  }: {
    nowMs: number;
    appliedMs: number;
  }): Promise<Command | null> {
    const command = expiry.next(nowMs, appliedMs);
    if (command !== null) return command;
    await nextTurn();
    return expiry.next(nowMs, appliedMs);
  }
  return { expiry, index, proposed };
}

describe("KeyExpiry (F9)", () => {
  it("proposes clock entries while a TTL runs, so that a new leader resumes from a recent time", async () => {
    const { index, proposed } = setUp();
    index.keys = [{ key: Buffer.from("k"), dueMs: 10_000 }];
    expect(await proposed({ nowMs: 100, appliedMs: 0 })).to.equal(null);
    expect(await proposed({ nowMs: 300, appliedMs: 0 })).to.deep.equal({ kind: "clock" });
  });

  it("proposes nothing while no key has a TTL", async () => {
    const { proposed } = setUp();
    expect(await proposed({ nowMs: 1_000_000, appliedMs: 0 })).to.equal(null);
  });

  it("finds a new key that sorts before one that it has expired ahead of the applied time", async () => {
    const { index, proposed } = setUp();
    index.keys = [{ key: Buffer.from("z"), dueMs: 101 }];
    expect(await proposed({ nowMs: 500, appliedMs: 100 })).to.deep.equal({
      kind: "expire",
      keys: [Buffer.from("z")],
    });
    index.keys = [{ key: Buffer.from("a"), dueMs: 101 }];
    expect(await proposed({ nowMs: 600, appliedMs: 600 })).to.deep.equal({
      kind: "expire",
      keys: [Buffer.from("a")],
    });
  });

  it("expires all of 2,500 keys with one due time, even if one of its entries is lost", async () => {
    const { index, proposed } = setUp();
    index.keys = Array.from({ length: 2_500 }, (_, at) => ({
      key: Buffer.from(String(10_000 + at)),
      dueMs: 50,
    }));
    for (let entry = 0; entry < 100; entry += 1) {
      const command = await proposed({ nowMs: 100 + entry, appliedMs: 100 + entry });
      const isLost = entry === 3;
      if (command?.kind !== "expire" || isLost) continue;
      const named = new Set(command.keys);
      index.keys = index.keys.filter(({ key }) => !named.has(key));
    }
    expect(index.keys).to.have.length(0);
  });

  it("finds a key that was put after a scan passed its due time, and again if the entry is lost", async () => {
    const { index, proposed } = setUp();
    await proposed({ nowMs: 500, appliedMs: 100 });
    index.keys = [{ key: Buffer.from("k"), dueMs: 101 }];
    index.earliestPutMs = 101;
    for (const attempt of [1, 2])
      expect(await proposed({ nowMs: 600, appliedMs: 600 }), `attempt ${attempt}`).to.deep.equal({
        kind: "expire",
        keys: [Buffer.from("k")],
      });
  });

  it("expires a key in the very millisecond in which it is due", async () => {
    const { index, proposed } = setUp();
    index.keys = [{ key: Buffer.from("k"), dueMs: 100 }];
    expect(await proposed({ nowMs: 100, appliedMs: 100 })).to.include({ kind: "expire" });
  });

  it("starts no scan while another runs", () => {
    const { expiry, index } = setUp();
    let scans = 0;
    index.between = () => new Promise(() => (scans += 1));
    expiry.next(100, 100);
    expiry.next(101, 100);
    expect(scans).to.equal(1);
  });

  it("takes larger steps while keys are overdue, up to a limit, and small ones again afterwards", async () => {
    const { index, proposed } = setUp();
    index.keys = Array.from({ length: 13_000 }, (_, at) => ({
      key: Buffer.from(String(10_000 + at)),
      dueMs: at < 12_000 ? 1 : 60_000,
    }));
    const counts: number[] = [];
    while (counts.length < 4) {
      const command = await proposed({ nowMs: 60_000, appliedMs: 60_000 });
      counts.push(index.keys.splice(0, command?.kind === "expire" ? command.keys.length : 0).length);
    }
    expect(counts).to.deep.equal([2_000, 5_000, 5_000, 200]);
  });

  it("puts at most 200 keys and 64 KiB into an entry, or one larger key", async () => {
    for (const [sizes, count] of [
      [Array.from({ length: 201 }, () => 1), 200],
      [[65_535, 1, 1], 2],
      [[70_000, 1], 1],
    ] as const) {
      const { index, proposed } = setUp();
      index.keys = sizes.map((size) => ({ dueMs: 1, key: new Uint8Array(size) }));
      expect(await proposed({ nowMs: 1, appliedMs: 1 }))
        .to.have.property("keys")
        .with.length(count);
    }
  });
});

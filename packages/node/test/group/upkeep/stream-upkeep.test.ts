import { expect } from "chai";
import type { StreamReads } from "@raftkv/fsm";
import { StreamUpkeep } from "../../../dist/group/upkeep/stream-upkeep.js";

describe("StreamUpkeep", () => {
  it("divides its entries between one long trim and 99 streams that always need a short one", async () => {
    const names = Array.from({ length: 100 }, (_, at) => Uint8Array.of(at));
    const [long] = names;
    const commandOf = (name: Uint8Array) =>
      ({ kind: "streamUpkeep", name, version: 1, seq: 0, nowMs: 0 }) as const;
    const streams: Pick<StreamReads, "needingUpkeep" | "sweep" | "upkeep" | "chunksWaiting"> = {
      chunksWaiting: 1,
      needingUpkeep: () => [...names],
      sweep: (name) => (name === long ? commandOf(name) : null),
      upkeep: async (name) => commandOf(name),
    };
    const upkeep = new StreamUpkeep(streams, () => 0);
    const entries = { long: 0, others: 0 };
    // An entry takes 10 ms, so a round over all streams outlasts the 500 ms after which the next round is due.
    for (let nowMs = 0; nowMs < 10_000; nowMs += 10) {
      const command = upkeep.next(nowMs);
      if (command?.kind === "streamUpkeep") entries[command.name === long ? "long" : "others"] += 1;
      else await new Promise((resolve) => setImmediate(resolve));
    }
    expect(Math.min(entries.long, entries.others)).to.be.above(400);
  });

  for (const [trend, change, entries] of [
    ["shrinks", -1, 0],
    ["grows", 1, 24],
  ] as const)
    it(`C29: adds ${entries} entries to a step while the backlog ${trend}`, async () => {
      const name = Uint8Array.of(1);
      const sweep = () => ({ kind: "streamUpkeep", name, version: 1, seq: 0, nowMs: 0 }) as const;
      const streams = { chunksWaiting: 1e6, needingUpkeep: () => [name], sweep, upkeep: async () => sweep() };
      const upkeep = new StreamUpkeep(streams, () => 0);
      let most = 0;
      for (let nowMs = 0; nowMs < 10_000; nowMs += 50) {
        streams.chunksWaiting += change;
        if (upkeep.next(nowMs) === null) await new Promise((resolve) => setImmediate(resolve));
        else most = Math.max(most, upkeep.alongside(nowMs).length);
      }
      expect([most, upkeep.lateMs > 3_000]).to.deep.equal([entries, change > 0]);
    });
});

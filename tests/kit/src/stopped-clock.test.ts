import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { delay, setTimeout } from "@raftkv/base/timers";
import { clock, stepClock } from "./stopped-clock.js";

describe("a process that stands still under the stepping clock", () => {
  it("fires its overdue timers in the next turn, in their order, and each with its microtasks", async () => {
    stepClock();
    // The clock steps only in some turns, so the stall begins in several.
    for (let round = 0; round < 5; round += 1) {
      await nextTurn();
      const seen: string[] = [];
      for (const ms of [30, 10, 20, 5_000])
        void delay(ms)
          .then(() => `${ms} ms`)
          .then((text) => seen.push(text));
      setTimeout(() => seen.push("15 ms"), 15);
      clock.standStill(100);
      expect(seen).to.deep.equal([]);
      await nextTurn();
      expect(seen).to.deep.equal(["10 ms", "15 ms", "20 ms", "30 ms"]);
    }
  });
});

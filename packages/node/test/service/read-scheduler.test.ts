import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { ReadScheduler } from "../../dist/service/reads/read-scheduler.js";

describe("ReadScheduler (C5)", () => {
  it("resets the byte budget once per turn, however many replies the previous turn had", async () => {
    const scheduler = new ReadScheduler({
      concurrency: 9,
      waitingMax: 9,
      turnBytesMax: 10,
      otherRequests: () => 0,
      onFailed: (error) => expect.fail(String(error)),
    });
    scheduler.answered(5);
    scheduler.answered(5);
    // The two replies above have used up this turn's budget. Each of these reads uses up a whole turn's.
    for (const owner of [{}, {}, {}]) scheduler.add(owner, () => Promise.resolve(scheduler.answered(10)));
    for (const waiting of [3, 2, 1, 0]) {
      expect(scheduler.waiting).to.equal(waiting);
      await nextTurn();
    }
  });
});

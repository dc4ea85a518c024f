import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { ReadScheduler } from "../../dist/service/reads/read-scheduler.js";

describe("large replies (C5)", () => {
  it("get one turn's bytes in the next turn, however many the last turn had", async () => {
    const scheduler = new ReadScheduler({
      concurrency: 9,
      waitingMax: 9,
      turnBytesMax: 10,
      otherRequests: () => 0,
      onFailed: (error) => expect.fail(String(error)),
    });
    scheduler.answered(5);
    scheduler.answered(5);
    for (const owner of [{}, {}, {}]) scheduler.add(owner, () => Promise.resolve(scheduler.answered(10)));
    for (const waiting of [3, 2, 1, 0]) {
      expect(scheduler.waiting).to.equal(waiting);
      await nextTurn();
    }
  });
});

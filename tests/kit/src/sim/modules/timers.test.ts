import realTimers from "node:timers";
import { setTimeout as realWait } from "node:timers/promises";
import { expect } from "chai";
import { seeds } from "../../seed.js";
import { outcomeOf, runAlone } from "../alone.js";
import * as standIn from "./timers.js";

/** Records only those orders that Node.js keeps on a machine of any speed. */
async function script(timers: typeof realTimers, wait: typeof realWait): Promise<unknown[]> {
  const seen: unknown[] = [];
  const note = (what: string) => (): void => void seen.push(what);
  const withFollowers = (what: string) => (): void => {
    seen.push(what);
    queueMicrotask(() => {
      seen.push(`${what}: microtask`);
      process.nextTick(note(`${what}: tick of the microtask`));
    });
    process.nextTick(note(`${what}: tick`));
  };

  await new Promise<void>((resolve) => {
    timers.setTimeout(() => {
      timers.setTimeout(withFollowers("first timer"), 0);
      timers.setTimeout(() => timers.clearTimeout(clearedTimer), 1);
      const clearedTimer = timers.setTimeout(note("cleared timer"), 1);
      timers.setTimeout(withFollowers("second timer"), 1);
      timers.setTimeout(resolve, 3);
      timers.setImmediate(withFollowers("first immediate"));
      timers.setImmediate(() => timers.clearImmediate(clearedImmediate));
      const clearedImmediate = timers.setImmediate(note("cleared immediate"));
      timers.setImmediate(withFollowers("second immediate"));
    }, 1);
  });

  // Immediates that keep each other going must not starve a timer.
  await new Promise<void>((resolve) => {
    let hasFired = false;
    timers.setTimeout(() => (hasFired = true), 2);
    const spin = (): void => void (hasFired ? resolve() : timers.setImmediate(spin));
    timers.setImmediate(() => {
      timers.setImmediate(note("immediate of the next turn"));
      timers.setImmediate(spin);
    });
    timers.setImmediate(note("immediate of this turn"));
  });

  await new Promise<void>((resolve) => {
    let count = 0;
    const interval = timers.setInterval(() => {
      seen.push(`interval ${(count += 1)}`);
      if (count < 3) return;
      timers.clearInterval(interval);
      resolve();
    }, 1);
  });

  const timer = timers.setTimeout(note("refreshed timer"), 1);
  await wait(3);
  timer.refresh();
  await wait(3);
  timers.clearTimeout(timer.refresh());
  await wait(3);

  const controller = new AbortController();
  const { signal } = controller;
  timers.setImmediate(() => controller.abort());
  seen.push(await outcomeOf(() => wait(60_000, undefined, { signal })));
  seen.push(await outcomeOf(() => wait(1, undefined, { signal })));
  return seen;
}

describe("The simulated event loop", () => {
  it("runs timers, immediates, ticks and microtasks in the order of Node.js", async () => {
    const expected = await script(realTimers, realWait);
    expect(expected).to.have.length(25);
    for (const seed of seeds(20)) {
      const seen = await runAlone(seed, () => script(standIn as never, standIn.promises.setTimeout as never));
      expect(seen, `seed ${seed}`).to.deep.equal(expected);
    }
  });
});

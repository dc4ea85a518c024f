import { mock } from "node:test";
import { expect } from "chai";
import type * as Timers from "../dist/timers.js";

/** Loads a fresh copy of the module, with or without fake timers in place. */
async function load(isFaked: boolean): Promise<typeof Timers> {
  if (isFaked) mock.timers.enable();
  try {
    return (await import(`../dist/timers.js?faked=${isFaked}`)) as typeof Timers;
  } finally {
    mock.timers.reset();
  }
}

/** The timers are faked only within the body, because the test runner needs them around it. */
function whileFaked(title: string, body: () => Promise<void> | void): void {
  it(title, async () => {
    mock.timers.enable();
    try {
      await body();
    } finally {
      mock.timers.reset();
    }
  });
}

const timeoutsThatHoldTheProcess = (): number =>
  process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;

describe("timers.ts, whose timers stay real under fake timers", () => {
  for (const isFaked of [false, true]) {
    describe(`loaded ${isFaked ? "under" : "before"} fake timers`, () => {
      let timers: typeof Timers;
      before(async () => {
        timers = await load(isFaked);
      });

      whileFaked("timeouts and immediates fire unless they were cleared", async () => {
        const fired: string[] = [];
        timers.clearTimeout(timers.setTimeout(() => fired.push("cleared timeout"), 1).refresh());
        timers.clearImmediate(timers.setImmediate(() => fired.push("cleared immediate")));
        timers.setImmediate(() => fired.push("immediate"));
        await timers.nextTurn();
        await new Promise<void>((resolve) => timers.setTimeout(resolve, 1));
        await timers.delay(2);
        expect(fired).to.deep.equal(["immediate"]);
      });

      whileFaked("an interval repeats until its own callback clears it", async () => {
        let count = 0;
        await new Promise<void>((resolve) => {
          const timer = timers.setInterval(() => {
            count += 1;
            if (count < 3) return;
            timers.clearInterval(timer);
            resolve();
          }, 1);
        });
        await timers.delay(5);
        expect(count).to.equal(3);
      });

      whileFaked("a timeout fires again after refresh()", async () => {
        let count = 0;
        await new Promise<void>((resolve) => {
          const timer = timers.setTimeout(() => ((count += 1) === 2 ? resolve() : timer.refresh()), 1);
        });
        expect(count).to.equal(2);
      });

      whileFaked("a timeout keeps the process alive only while it is pending and referenced", () => {
        const others = timeoutsThatHoldTheProcess();
        const timer = timers.setTimeout(() => {}, 60_000);
        const held = [() => {}, () => timer.unref(), () => timer.ref(), () => timers.clearTimeout(timer)].map(
          (step) => {
            step();
            return timeoutsThatHoldTheProcess() - others;
          },
        );
        expect(held).to.deep.equal([1, 0, 1, 0]);
      });

      whileFaked("delay rejects with an AbortError when its signal aborts", async () => {
        const stop = new AbortController();
        const ended = timers.delay(60_000, { signal: stop.signal }).catch((error: unknown) => error);
        stop.abort();
        expect(await ended).to.include({ name: "AbortError" });
      });
    });
  }
});

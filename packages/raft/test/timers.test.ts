import { readFileSync } from "node:fs";
import { mock } from "node:test";
import { expect } from "chai";
import type * as Timers from "../dist/timers.js";

/** Loads a copy of the module of its own, with or without fake timers in place. */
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

describe("the real timers", () => {
  it("are the same file in the store", () => {
    const [own, copy] = ["../src/timers.ts", "../../store/src/bytes/timers.ts"].map((path) =>
      readFileSync(new URL(path, import.meta.url), "utf8"),
    );
    expect(copy).to.equal(own);
  });

  for (const isFaked of [false, true]) {
    describe(`loaded ${isFaked ? "under" : "before"} fake timers`, () => {
      let timers: typeof Timers;
      before(async () => {
        timers = await load(isFaked);
      });

      whileFaked("fire, unless they were cleared", async () => {
        const fired: string[] = [];
        timers.clearTimeout(timers.setTimeout(() => fired.push("cleared timeout"), 1).refresh());
        timers.clearImmediate(timers.setImmediate(() => fired.push("cleared immediate")));
        timers.setImmediate(() => fired.push("immediate"));
        await timers.nextTurn();
        await new Promise<void>((resolve) => timers.setTimeout(resolve, 1));
        await timers.delay(2);
        expect(fired).to.deep.equal(["immediate"]);
      });

      whileFaked("repeat until they are cleared, also from within", async () => {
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

      whileFaked("fire again when they are refreshed", async () => {
        let count = 0;
        await new Promise<void>((resolve) => {
          const timer = timers.setTimeout(() => ((count += 1) === 2 ? resolve() : timer.refresh()), 1);
        });
        expect(count).to.equal(2);
      });

      whileFaked("hold the process only while they are referenced and wait", () => {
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

      whileFaked("end a delay whose signal aborts", async () => {
        const stop = new AbortController();
        const ended = timers.delay(60_000, { signal: stop.signal }).catch((error: unknown) => error);
        stop.abort();
        expect(await ended).to.include({ name: "AbortError" });
      });
    });
  }
});

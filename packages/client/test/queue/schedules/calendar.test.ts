import { codeOf } from "@raftkv/kit";
import { setImmediate } from "@raftkv/base/timers";
import { expect } from "chai";
import { Calendar } from "../../../dist/queue/schedules/calendar.js";

// `Calendar` evaluates cron expressions one at a time, and caches the last parsed one. `after` returns a schedule's
// next time, and `use` runs a callback with the parsed expression.
describe("Calendar of schedules (C19)", () => {
  const every = (minutes: number) => ({ cron: `*/${minutes} * * * *`, timeZone: "UTC" });

  it("gives the first later time, whatever it was asked before or is asked meanwhile", async () => {
    const calendar = new Calendar();
    const start = Date.UTC(2030, 0);
    await Promise.all(
      [0, 59_999, 60_000, 59_999, 120_000].flatMap((ms) =>
        [1, 2].map(async (minutes) => {
          const periodMs = minutes * 60_000;
          expect(await calendar.after(every(minutes), start + ms)).to.equal(
            start + (Math.floor(ms / periodMs) + 1) * periodMs,
          );
        }),
      ),
    );
  });

  it("goes on after an invalid expression", async () => {
    const calendar = new Calendar();
    expect(await codeOf(calendar.use({ cron: "never", timeZone: "UTC" }, () => 1))).to.equal(
      "INVALID_ARGUMENT",
    );
    expect(await calendar.use(every(1), () => 2)).to.equal(2);
  });

  it("does not answer with a time that it has computed for a later question", async () => {
    const calendar = new Calendar();
    const start = Date.UTC(2030, 0);
    await calendar.after(every(1), start + 600_000);
    expect(await calendar.after(every(1), start)).to.equal(start + 60_000);
  });

  it("keeps the last parsed expression, and parses none to repeat an answer", async () => {
    const calendar = new Calendar();
    const start = Date.UTC(2030, 0);
    await calendar.after(every(1), start);
    await calendar.after(every(2), start);
    const parsed = await calendar.use(every(2), (times) => times);
    await calendar.after(every(1), start);
    expect(await calendar.use(every(2), (times) => times)).to.equal(parsed);
  });

  it("yields to the event loop before it parses, and after 16 uses of a parsed expression", async () => {
    const calendar = new Calendar();
    async function yieldsDuring(uses: number): Promise<boolean> {
      let hasYielded = false;
      setImmediate(() => (hasYielded = true));
      for (let use = 0; use < uses; use += 1) await calendar.use(every(2), () => {});
      return hasYielded;
    }
    await calendar.use(every(1), () => {});
    expect(await yieldsDuring(1)).to.equal(true);
    expect(await yieldsDuring(15)).to.equal(false);
    expect(await yieldsDuring(1)).to.equal(true);
  });
});

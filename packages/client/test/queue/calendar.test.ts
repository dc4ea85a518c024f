import { codeOf } from "@raftkv/kit";
import { expect } from "chai";
import { Calendar } from "../../dist/queue/calendar.js";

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
});

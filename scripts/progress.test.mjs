import { setTimeout as delay } from "node:timers/promises";
import { expect } from "chai";
import { withProgress } from "./progress.mjs";

describe("a step of the install or the build", () => {
  it("says again and again that it goes on, until it ends, well or badly", async () => {
    for (const end of [() => 7, () => Promise.reject(new Error("no"))]) {
      const lines = [];
      let saidTwice;
      const work = new Promise((resolve) => (saidTwice = resolve));
      const stream = { write: (line) => lines.push(line) === 2 && saidTwice() };
      await withProgress("installing", () => work.then(end), { stream, everyMs: 1 }).catch(() => null);
      // A leftover timer would fire before this one.
      await delay(5);
      expect(lines.join("")).to.match(/^(?: {2}still installing, \d+ s\n){2}$/);
    }
  });

  it("says nothing when it is short, and hands its result on", async () => {
    const stream = { write: (line) => expect.fail(line) };
    expect(await withProgress("compiling", () => 7, { stream })).to.equal(7);
  });
});

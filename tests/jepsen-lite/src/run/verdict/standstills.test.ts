import { assert } from "chai";
import { until } from "@raftkv/kit";
import { Standstills, stoodStillMs } from "./standstills.js";

describe("a standstill of the clients' process", () => {
  it("is a long time between two looks; a short one is none", () => {
    let nowMs = 0;
    const standstills = new Standstills(() => nowMs);
    for (const atMs of [100, 350, 5_000, 5_100]) {
      nowMs = atMs;
      standstills.look();
    }
    nowMs = 7_000;
    standstills.close();
    assert.deepEqual(standstills.found, [
      { start: 350, end: 5_000 },
      { start: 5_100, end: 7_000 },
    ]);
  });

  it("is looked for again and again", async () => {
    let looks = 0;
    const standstills = new Standstills(() => {
      looks += 1;
      return 0;
    });
    await until("it has looked", async () => (looks > 2 ? true : null));
    standstills.close();
    assert.deepEqual(standstills.found, []);
  });

  it("counts as far as it lies in a time", () => {
    const found = [
      { start: 100, end: 1_000 },
      { start: 2_000, end: 3_000 },
      { start: 9_000, end: 9_900 },
    ];
    assert.equal(stoodStillMs(found, { start: 600, end: 2_500 }), 900);
    assert.equal(stoodStillMs(found, { start: 4_000, end: 5_000 }), 0);
  });
});

import { assert } from "chai";
import type { Load } from "../load.js";
import { Pauses } from "./pauses.js";

describe("the pauses of writes", () => {
  it("last until a later write is answered, and count towards the longest only with a majority", () => {
    let nowMs = 0;
    const writes: Load["writes"] = [];
    const told: string[] = [];
    const pauses = new Pauses({ nowMs: () => nowMs, writes }, (_, outcome) => told.push(outcome));
    const look = (atMs: number, canCommit: boolean, ...answered: Load["writes"]): void => {
      nowMs = atMs;
      writes.push(...answered);
      pauses.look(canCommit);
    };
    pauses.struck({ kind: "kill", label: "killed all nodes", start: 0, end: null, hadEffect: true });
    look(10, false, { startMs: 0, endMs: 5 });
    look(2_000, false);
    look(2_310, true, { startMs: 6, endMs: 2_305 });
    assert.deepEqual(told, ["writes resumed after 2300 ms"]);
    assert.equal(pauses.longestMs, 305);
    look(3_305, true);
    assert.equal(pauses.longestMs, 1_000, "a pause that never ends");
  });
});

import assert from "node:assert/strict";
import { distanceTable } from "./distance-table.js";

describe("the table of distance", () => {
  it("judges each row by its own base and direction, and none without a base", () => {
    const figures = {
      put: 40,
      get: 44,
      followerGet: 100,
      freeLock: 3.1,
      handOver: 2.9,
      putters: 900,
      catchUp: 3,
      largePut: 60,
    };
    const { rows } = distanceTable({
      samples: [
        { side: "raftkv", roundTripMs: 40, figures },
        { side: "etcd", roundTripMs: 40, figures: { put: 80, putters: 1000, catchUp: 2 } },
        { side: "etcd", roundTripMs: 2, figures: { largePut: 10 } },
      ],
    });
    assert.deepEqual(
      rows.map((row) => row.at(-1)),
      [
        "",
        "met: 1.10 ×",
        "missed: 2.50 ×",
        "met: 3",
        "missed: 3",
        "missed: 0.90 ×",
        "met: 1.50 ×",
        "not judged",
      ],
    );
  });
});

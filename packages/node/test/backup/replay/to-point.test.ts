import { expect } from "chai";
import { replayTo } from "../../../dist/backup/replay/to-point.js";
import { standIn } from "../../support/stand-in.js";

describe("replayTo", () => {
  it("starts from the latest snapshot at or before the wanted revision or time", async () => {
    const snapshots = [
      { name: "older", revision: 10, timeMs: 1_000 },
      { name: "newer", revision: 20, timeMs: 2_000 },
    ];
    // The replay ends as soon as it opens a snapshot, with an error that names it.
    const folder = {
      snapshotFile({ name }: { name: string }) {
        throw new Error(name);
      },
    };
    for (const [point, name] of [
      [19, "older"],
      [20, "newer"],
      [new Date(1_999), "older"],
      [new Date(2_000), "newer"],
    ] as const) {
      const replay = replayTo(standIn(folder), standIn({ snapshots, logs: [] }), point, standIn({}));
      expect(await replay.catch((error: unknown) => error)).to.have.property("message", name);
    }
  });
});

import { CompactedError } from "@raftkv/store";
import { expect } from "chai";
import { CatchingUp } from "../../../dist/service/watch/catching-up.js";
import type { Watcher } from "../../../dist/service/watch/watcher.js";

describe("CatchingUp", () => {
  it("ends a watch from the compaction floor if the store cannot read the floor's own changes", async () => {
    const watcher = { keys: { kind: "key", name: "a" }, revision: 5, takesFloor: true } as Watcher;
    let reads = 0;
    // A store fails like this if an earlier version has already collected the deletions at the floor.
    const changes = (from: number): Promise<never> => {
      reads += 1;
      return Promise.reject(reads === 1 ? new CompactedError(from, 5) : new Error("it is read again"));
    };
    const floor = await new Promise<number>((resolve, reject) => {
      const catchingUp = new CatchingUp({
        store: () => ({ changes, get: () => null }),
        publishedRevision: () => 9,
        onCaughtUp: () => reject(new Error("it has caught up")),
        onFull: () => undefined,
        onCompacted: (_watcher, error) => resolve(error.floor),
        onDelivered: () => undefined,
        onFailed: reject,
      });
      catchingUp.add(watcher);
      catchingUp.start();
    });
    expect(floor).to.equal(5);
  });
});

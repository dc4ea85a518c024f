import { expect } from "chai";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { followerAway } from "./follower-away.js";

const PUTS = 1_000;

const silent = (): void => undefined;

describe("a follower that was away for longer than the log reaches (S10)", () => {
  it("comes back through a snapshot while clients go on, and when it was killed in the middle of one", async () => {
    const verdict = await followerAway({
      puts: PUTS,
      kills: 1,
      logKeepEntries: 200,
      snapshotBytesPerSecond: 512 * 1024,
      paceMax: 100,
      calmSeconds: 0,
      log: silent,
      env: { ...LIGHT_NODES, RAFTKV_WAL_SEGMENT_BYTES: "64KiB", RAFTKV_LOG_KEEP_BYTES: "1MiB" },
    });
    expect(verdict.missing, "acknowledged puts that it does not show").to.deep.equal([]);
    expect(verdict.equal, `hashes ${JSON.stringify(verdict.hashes)}`).to.equal(true);
    expect(verdict.installed).to.be.at.least(1);
    expect(verdict.acknowledged).to.be.above(PUTS);
    const kills = Object.values(verdict.killedWhile).reduce((sum, count) => sum + count, 0);
    expect(kills).to.equal(1);
  });
});

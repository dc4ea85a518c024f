// A `Replay` is a temporary store that starts from a backup's snapshot, and applies the entries of its log objects.
import { closeWithTest, codeOf } from "@raftkv/kit";
import { expect } from "chai";
import { readFrames } from "raft-ts";
import type { Stored } from "../../../dist/backup/format/names.js";
import { Replay } from "../../../dist/backup/replay/replay.js";
import { ORIGIN_MS, PUT, recordedBackup } from "./recorded-backup.js";
import type { Plan } from "./recorded-backup.js";

/** The backup has a snapshot of entry 2, and one log object with the entries 3 and 4, written at 300 and 400 ms. */
async function setUp(plan: Partial<Plan> = {}) {
  const logs = [{ first: 3, last: 4 }];
  const { backup, contents, directory, folder } = await recordedBackup({ logs, ...plan });
  const open = async (): Promise<Replay> =>
    closeWithTest(await Replay.from(folder, backup.snapshots[0] as Stored, { directory, onBytes() {} }));
  const frames = readFrames(contents.get("log 3-4") as Buffer);
  return { contents, frames, object: backup.logs[0] as Stored, open };
}

describe("Replay", () => {
  it("reports a snapshot file that is cut short as damage of the backup", async () => {
    const { contents, open } = await setUp();
    contents.set("snapshot 2", (contents.get("snapshot 2") as Buffer).subarray(0, -1));
    expect(await codeOf(open())).to.equal("BACKUP_DAMAGED");
  });

  it("notices that an object leads to another revision than the cluster had (B8)", async () => {
    const { frames, object, open } = await setUp();
    const replay = await open();
    const otherObject = { ...object, revision: object.revision + 1 };
    expect(await codeOf(replay.apply(otherObject, frames))).to.equal("BACKUP_DIVERGED");
  });

  it("takes the entries' time for an object that is not the last of its upload", async () => {
    const { frames, object, open } = await setUp();
    const replay = await open();
    await replay.apply(object, frames);
    expect(replay.timeAfter(object)).to.equal(object.timeMs);
    expect(replay.timeAfter({ ...object, revision: 0 })).to.equal(ORIGIN_MS + 400);
  });

  it("takes the object's time if the log has no calendar", async () => {
    const { frames, object, open } = await setUp({ entries: [PUT, PUT, PUT, PUT] });
    const replay = await open();
    await replay.apply(object, frames);
    expect(replay.timeAfter({ ...object, revision: 0 })).to.equal(object.timeMs);
  });

  it("gives no remaining time for a key without a TTL", async () => {
    const replay = await (await setUp()).open();
    const noLease = 0;
    expect(replay.remainingMs(noLease)).to.equal(null);
  });

  it("writes a checkpoint after every 256 MiB of log, so that its store stays small", async () => {
    const { frames, object, open } = await setUp();
    const replay = await open();
    const checkpointedAt: number[] = [];
    Object.assign(replay.store, { checkpoint: async () => checkpointedAt.push(replay.index) });
    for (const frame of frames)
      await replay.apply({ ...object, index: frame.index, revision: 0, bytes: 128 * 1024 * 1024 }, [frame]);
    expect(checkpointedAt).to.deep.equal([4]);
  });
});

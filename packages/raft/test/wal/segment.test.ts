import { readFileSync, readdirSync, rmSync } from "node:fs";
import { expect } from "chai";
import { nodeFileSystem } from "raft-ts";
import type { FileSystem } from "raft-ts";
import { temporaryDirectory } from "@raftkv/kit";
import { SegmentPreparer } from "../../dist/wal/segment-preparer.js";
import { createSegment } from "../../dist/wal/segment.js";

describe("SegmentPreparer (W4)", () => {
  const MIB = 1024 * 1024;

  it("syncs each MiB in the background, and all the rest at once when the log waits", async () => {
    let unsyncedBytes = 0;
    const syncedBytes: number[] = [];
    const fileSystem: FileSystem = {
      ...nodeFileSystem,
      async open(path, access) {
        const file = await nodeFileSystem.open(path, access);
        const [writev, sync] = [file.writev.bind(file), file.sync.bind(file)];
        file.writev = (buffers, position, done) => {
          for (const { length } of buffers) unsyncedBytes += length;
          writev(buffers, position, done);
        };
        file.sync = () => (syncedBytes.push(Math.round(unsyncedBytes / MIB)), (unsyncedBytes = 0), sync());
        return file;
      },
    };
    const dir = temporaryDirectory();
    const preparer = new SegmentPreparer({ fileSystem, dir, epoch: 1, segmentBytes: 3 * MIB, nextNumber: 1 });
    for (const [isLate, expected] of [
      [true, [3]],
      [false, [1, 1, 1]],
    ] as const) {
      const preparation = preparer.prepare();
      if (!isLate) await preparation;
      const { file, path } = await preparer.take(0);
      await file.close();
      expect([preparer.wasLate, syncedBytes.splice(0), unsyncedBytes]).to.deep.equal([isLate, expected, 0]);
      expect(
        readFileSync(path)
          .subarray(512)
          .equals(Buffer.alloc(3 * MIB - 512)),
      ).to.equal(true);
    }
  });
});

describe("createSegment", () => {
  let dir: string;
  beforeEach(() => (dir = temporaryDirectory({ disk: true })));
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  /** The first `times` openings fail with `code`. */
  function failing(code: string, times: number): FileSystem {
    let left = times;
    return {
      ...nodeFileSystem,
      open: async (path, access) => {
        left -= 1;
        if (left >= 0) throw Object.assign(new Error(code), { code });
        return nodeFileSystem.open(path, access);
      },
    };
  }

  it("retries after EMFILE until the file can be opened", async () => {
    const segment = await createSegment(failing("EMFILE", 3), dir, { number: 1, epoch: 1, bytes: 16_384 });
    await segment.file.close();
    expect(readdirSync(dir)).to.deep.equal(["0000000000000001.wal"]);
  });

  it("does not retry after another error, such as EIO (W1)", async () => {
    const made = createSegment(failing("EIO", 1), dir, { number: 1, epoch: 1, bytes: 16_384 });
    expect(await made.catch((error: unknown) => error)).to.include({ code: "EIO" });
  });
});

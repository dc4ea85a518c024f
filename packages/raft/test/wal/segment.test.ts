import { readdirSync, rmSync } from "node:fs";
import { expect } from "chai";
import { nodeFileSystem } from "raft-ts";
import type { FileSystem } from "raft-ts";
import { temporaryDirectory } from "@raftkv/kit";
import { createSegment } from "../../dist/wal/segment.js";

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

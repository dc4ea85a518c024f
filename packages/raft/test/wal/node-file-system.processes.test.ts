import { spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { nodeFileSystem } from "raft-ts";
import { temporaryDirectory } from "@raftkv/kit";

/** A script that writes two buffers, the second of which exceeds the file size limit, and prints the result. */
const WRITE_BEYOND_LIMIT = `
  const { nodeFileSystem } = await import(process.argv[1]);
  const file = await nodeFileSystem.open(process.argv[2], "synced");
  file.writev([Buffer.alloc(3_000), Buffer.alloc(3_000)], 0, (error, written) => {
    console.log(error === null ? written : error.message);
  });`;

describe("nodeFileSystem", () => {
  let dir: string;
  let path: string;

  beforeEach(() => {
    dir = temporaryDirectory({ disk: true });
    path = join(dir, "file");
    writeFileSync(path, "");
  });
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  it("writes at most 1,024 buffers (IOV_MAX) at once, so that libuv cannot hide an error (W1, W9)", async () => {
    const file = await nodeFileSystem.open(path, "synced");
    const pieces = Array.from({ length: 1_500 }, () => Buffer.alloc(2));
    const written = await new Promise<number>((resolve, reject) => {
      file.writev(pieces, 0, (error, bytes) => (error === null ? resolve(bytes) : reject(error)));
    });
    expect(written).to.equal(2 * 1_024);
    await file.close();
  });

  it("reports a short O_DSYNC write as EIO, because it may hide a failed sync (W1)", function () {
    if (process.platform !== "linux") this.skip();
    // Limit files to 8 blocks of 512 bytes, and ignore the SIGXFSZ that would end the process.
    const limited = `trap '' XFSZ; ulimit -f 8; exec "$0" --input-type=module -e "$1" "$2" "$3"`;
    const args = [process.execPath, WRITE_BEYOND_LIMIT, import.meta.resolve("raft-ts"), path];
    const { stdout, stderr } = spawnSync("sh", ["-c", limited, ...args], { encoding: "utf8" });
    expect(`${stdout}${stderr}`).to.equal("EIO: 4096 of 6000 bytes were written and synced, write\n");
  });
});

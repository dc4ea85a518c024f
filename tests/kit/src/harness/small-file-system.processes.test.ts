import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { expect } from "chai";

const INTERRUPTED = `
  import { openSync, writeSync } from "node:fs";
  import { mountSmallFileSystem } from ${JSON.stringify(new URL("small-file-system.js", import.meta.url).href)};
  const disk = mountSmallFileSystem(8);
  writeSync(1, disk.path ?? disk);
  if (typeof disk === "string") process.exit(77);
  openSync(disk.path + "/in-use", "w");
  setInterval(() => {}, 1000);
  process.kill(process.pid, "SIGINT");`;

describe("a small file system", () => {
  it("is removed at Ctrl-C, even while a file on it is open", function () {
    const args = ["--input-type=module", "--eval", INTERRUPTED];
    const { signal, status, stderr, stdout } = spawnSync(process.execPath, args, { encoding: "utf8" });
    if (status === 77) {
      console.log(`skipped: ${stdout}`);
      this.skip();
    }
    expect(signal, stderr).to.equal("SIGINT");
    expect(readFileSync("/proc/mounts", "utf8")).not.to.include(stdout);
    expect(existsSync(dirname(stdout))).to.equal(false);
  });
});

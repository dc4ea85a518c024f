import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect } from "chai";

const PROGRAM = fileURLToPath(new URL("steady-main.js", import.meta.url));

// Caches take minutes to fill, so a short run can show only that the check notices growth.
describe("npm run check steady", () => {
  it("fails if history is kept forever", function () {
    if (!existsSync("/proc/self/status")) this.skip();
    const words = [PROGRAM, "--seconds", "30", "--keep", "forever"];
    const { status, stderr, stdout } = spawnSync(process.execPath, words, { encoding: "utf8" });
    expect(stdout + stderr, stdout + stderr).to.match(/n1 store .* GROWS/);
    expect(status).to.equal(1);
  });
});

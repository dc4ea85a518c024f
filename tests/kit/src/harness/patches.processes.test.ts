import { expect } from "chai";
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "../index.js";
import { RAFTKV } from "../cluster/index.js";
import { patchedEnv } from "./patches.js";

describe("a patch", () => {
  it("takes effect in the command, which would otherwise run from its bundle", () => {
    const dir = temporaryDirectory();
    try {
      const url = new URL("command-line.js", import.meta.resolve("@raftkv/cli")).href;
      const patch = { url, original: "JSON.parse(manifest).version", replacement: '"patched"' };
      const env = { ...process.env, ...patchedEnv([patch], join(dir, "patches.json")) };
      expect(execFileSync(process.execPath, [RAFTKV, "--version"], { env, encoding: "utf8" })).to.equal(
        "patched\n",
      );
    } finally {
      rmSync(dir, { recursive: true });
    }
  });
});

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, cpSync, readdirSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { skipIfAlwaysRoot, skipWithout } from "../../tests/kit/dist/index.js";
import { signalGroup } from "../child.mjs";
import { inTemporaryFolder, step } from "../package/steps.mjs";
import { write } from "./tiny-checkout.mjs";

const CLAIMS = ".checkout/claims";
const NOBODY = 65_534;

/** Runs `code` with lock.mjs imported as `lock`, and resolves with the remaining claims. */
async function claimsAfter(code, cwd) {
  const program = `import * as lock from "${new URL("lock.mjs", import.meta.url).href}"; ${code}`;
  await step([process.execPath, "--input-type=module", "--eval", program], { cwd });
  return readdirSync(join(cwd, CLAIMS));
}

describe("the claim of a program's group", () => {
  before(function () {
    skipWithout(this, "sleep", "true");
  });

  it("goes with the program", () =>
    inTemporaryFolder(async (folder) => {
      expect(await claimsAfter('await lock.runUnderLock("true", []);', folder)).to.deep.equal([]);
    }));

  it("holds up nobody when it is old, and another group without a leader has its number", () =>
    inTemporaryFolder(async (folder) => {
      const leader = spawn("sh", ["-c", "sleep 600 &"], { detached: true, stdio: "ignore" });
      try {
        await once(leader, "exit");
        const path = `${CLAIMS}/group.${leader.pid}-1`;
        write(folder, { [path]: "an earlier command" });
        utimesSync(join(folder, path), 1, 1);
        expect(await claimsAfter('await lock.waitForOthers(["group"]);', folder)).to.deep.equal([]);
      } finally {
        signalGroup(leader.pid, "SIGKILL");
      }
    }));
});

describe("the command of a checkout that the user cannot write to", () => {
  it("tries no install, and says that its build is not current", function () {
    skipIfAlwaysRoot(this, NOBODY);
    return inTemporaryFolder((folder) => {
      for (const path of ["scripts", "package.json"]) cpSync(path, join(folder, path), { recursive: true });
      // Root can write anywhere, so the program switches to another user once Node.js has loaded.
      const program = `if (process.getuid() === 0) process.setuid(${NOBODY}); import("./scripts/checkout/before-command.mjs");`;
      chmodSync(folder, 0o555);
      const result = spawnSync(process.execPath, ["--eval", program], { cwd: folder, encoding: "utf8" });
      chmodSync(folder, 0o755);
      expect(result.stderr).to.match(/^warning: .* has changed since its owner ran `npm run build`\n$/);
      expect(result.status).to.equal(0);
    });
  });
});

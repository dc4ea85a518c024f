import { spawnSync } from "node:child_process";
import { chmodSync, lstatSync, mkdirSync, readFileSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { delimiter, dirname, join, resolve } from "node:path";
import { expect } from "chai";
import { write, writeTinyCheckout } from "../checkout/tiny-checkout.mjs";
import { isTemporaryClone } from "./clone.mjs";
import { removeLinkToClone } from "./global-link.mjs";
import { inTemporaryFolder, userEnvironment } from "./steps.mjs";

describe("prepare", function () {
  const prepare = (root, env = userEnvironment()) =>
    spawnSync(process.execPath, [join(root, "scripts/package/prepare.mjs")], {
      encoding: "utf8",
      env,
      timeout: this.timeout(),
    });

  it("compiles a clone, and does nothing the second time", () =>
    inTemporaryFolder((folder) => {
      const root = join(folder, "git-cloneA1b2C3");
      writeTinyCheckout(root);
      mkdirSync(join(root, "node_modules"));
      for (const tool of ["node_modules/typescript", "node_modules/rolldown"])
        symlinkSync(resolve(tool), join(root, tool));
      expect(prepare(root)).to.include({ status: 0, stdout: "" });
      const dist = join(root, "packages/cli/dist");
      expect(readFileSync(join(dist, "index.js"), "utf8")).to.contain('from "../../a/dist/index.js"');
      expect(readFileSync(join(dist, "index.d.ts"), "utf8")).to.contain("one: number");
      expect(readdirSync(dist)).to.include.members([
        "bundle",
        "index.js",
        "index.d.ts",
        "main.js",
        "main.d.ts",
      ]);
      expect(prepare(root)).to.include({ status: 0, stderr: "" });
    }));

  it("tells the package managers' clones from checkouts with similar names", () => {
    const clones = [
      ".tmpA1b2C3",
      "_tmp_41_0af3",
      "_tmp_A1b2C3",
      `0af3.${"a".repeat(40)}.prepare`,
      "node_modules/raftkv",
    ];
    const names = [...clones, "raftkv", "git-clone-test", "release.prepare"];
    expect(names.filter((name) => isTemporaryClone(`/home/${name}/`))).to.deep.equal(clones);
  });

  it("leaves a checkout alone during `pnpm install`", () =>
    inTemporaryFolder((root) => {
      writeTinyCheckout(root);
      const before = readdirSync(root, { recursive: true });
      const env = { ...userEnvironment(), npm_command: "install", npm_execpath: "/bin/pnpm" };
      expect(prepare(root, env)).to.include({ status: 0, stderr: "" });
      expect(readdirSync(root, { recursive: true })).to.deep.equal(before);
    }));

  it("asks npm for a missing compiler once, even if that npm runs prepare again", () =>
    inTemporaryFolder((folder) => {
      const root = join(folder, "git-cloneA1b2C3");
      writeTinyCheckout(root);
      // This npm gives up at its third call, so a broken guard fails the test and does not flood the machine.
      const again = `[ $(wc -l < calls) -lt 3 ] && "${process.execPath}" scripts/package/prepare.mjs`;
      write(root, { "bin/npm": `#!/bin/sh\necho "$@" >> calls\n${again}\nexit 9\n` });
      chmodSync(join(root, "bin/npm"), 0o755);
      const PATH = [join(root, "bin"), process.env.PATH].join(delimiter);
      expect(prepare(root, { ...userEnvironment(), PATH }).status).to.equal(9);
      expect(readFileSync(join(root, "calls"), "utf8")).to.match(
        /^install --ignore-scripts --global=false.*\n$/,
      );
    }));

  it("takes away a global link to npm's own clone, and no other link", () =>
    inTemporaryFolder((root) => {
      const place = join(root, "lib/node_modules/raftkv");
      mkdirSync(dirname(place), { recursive: true });
      const staysLink = (target, clone) => {
        for (const name of [target, clone]) write(root, { [`${name}/kept`]: "" });
        rmSync(place, { recursive: true, force: true });
        symlinkSync(join(root, target), place);
        removeLinkToClone(join(root, clone), root);
        expect(readdirSync(join(root, target))).to.deep.equal(["kept"]);
        return lstatSync(place).isSymbolicLink();
      };
      expect(staysLink("git-cloneA1b2C3", "git-cloneA1b2C3")).to.equal(false);
      expect(staysLink("checkout", "checkout")).to.equal(true);
      expect(staysLink("checkout", "git-cloneA1b2C3")).to.equal(true);
    }));
});

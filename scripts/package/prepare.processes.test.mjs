import { spawnSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { delimiter, dirname, join, resolve } from "node:path";
import { expect } from "chai";
import { removeForeignInstall } from "../install.mjs";
import { removeLinkToClone } from "./global-link.mjs";
import { inTemporaryFolder } from "./steps.mjs";

function write(root, files) {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), typeof content === "string" ? content : JSON.stringify(content));
  }
}

/** A workspace of two tiny packages, with our scripts and without a modules folder. */
function writeClone(root) {
  cpSync("scripts", join(root, "scripts"), { recursive: true });
  const compilerOptions = { composite: true, module: "nodenext", rootDir: "src", outDir: "dist", types: [] };
  compilerOptions.tsBuildInfoFile = "dist/.tsbuildinfo";
  const manifest = { type: "module", files: ["dist"], exports: { ".": { default: "./dist/index.js" } } };
  write(root, {
    "packages/a/package.json": { ...manifest, name: "@raftkv/a" },
    "packages/a/tsconfig.json": { compilerOptions },
    "packages/a/src/index.ts": "export const a = (): number => 1;",
    "packages/cli/package.json": { ...manifest, name: "@raftkv/cli", dependencies: { "@raftkv/a": "*" } },
    "packages/cli/tsconfig.json": { compilerOptions, references: [{ path: "../a" }] },
    "packages/cli/src/index.ts": 'import { a } from "@raftkv/a";\nexport const one = a();',
  });
}

describe("prepare", function () {
  this.timeout(120_000);

  const prepare = (root, env = process.env) =>
    spawnSync(process.execPath, [join(root, "scripts/package/prepare.mjs")], {
      encoding: "utf8",
      env,
      timeout: 100_000,
    });

  it("compiles a clone, leaves no link and no record of the build, and does nothing the second time", () =>
    inTemporaryFolder((root) => {
      writeClone(root);
      mkdirSync(join(root, "node_modules"));
      symlinkSync(resolve("node_modules/typescript"), join(root, "node_modules/typescript"));
      expect(prepare(root)).to.include({ status: 0, stdout: "" });
      const dist = join(root, "packages/cli/dist");
      expect(readFileSync(join(dist, "index.js"), "utf8")).to.contain('from "../../a/dist/index.js"');
      expect(readFileSync(join(dist, "index.d.ts"), "utf8")).to.contain("one: number");
      expect(readdirSync(dist)).to.have.members(["index.js", "index.d.ts"]);
      expect(readdirSync(join(root, "node_modules/@raftkv"))).to.deep.equal([]);
      expect(prepare(root)).to.include({ status: 0, stderr: "" });
    }));

  it("asks npm for a missing compiler once, even if that npm runs prepare again", () =>
    inTemporaryFolder((root) => {
      writeClone(root);
      // This npm gives up at its third call, so a broken guard fails the test and does not flood the machine.
      const again = `[ $(wc -l < calls) -lt 3 ] && "${process.execPath}" scripts/package/prepare.mjs`;
      write(root, { "bin/npm": `#!/bin/sh\necho "$@" >> calls\n${again}\nexit 9\n` });
      chmodSync(join(root, "bin/npm"), 0o755);
      const PATH = [join(root, "bin"), process.env.PATH].join(delimiter);
      expect(prepare(root, { ...process.env, PATH }).status).to.equal(9);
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
      expect(staysLink("git-cloneA1", "git-cloneA1")).to.equal(false);
      expect(staysLink("checkout", "checkout")).to.equal(true);
      expect(staysLink("checkout", "git-cloneA1")).to.equal(true);
    }));
});

describe("the checkout's modules", () => {
  it("are installed anew after npm or yarn has changed them, and only then", () =>
    inTemporaryFolder((root) => {
      for (const [mark, stays] of [
        [".modules.yaml", true],
        [".package-lock.json", false],
        [".yarn-integrity", false],
      ]) {
        write(root, { [`node_modules/${mark}`]: "", "a/node_modules/library": "" });
        removeForeignInstall(root, [".", "a"]);
        const left = ["node_modules", "a/node_modules"].map((path) => existsSync(join(root, path)));
        expect(left, mark).to.deep.equal([stays, stays]);
      }
    }));
});

import {
  chmodSync,
  existsSync,
  renameSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
} from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { until } from "../../tests/kit/dist/index.js";
import { manifestOf } from "../install.mjs";
import { newProject, step } from "../package/steps.mjs";
import { inTinyCheckout, write } from "./tiny-checkout.mjs";

const BUILD = ["node", "scripts/run.mjs", "build"];
const RAFTKV = ["node_modules/.bin/raftkv", "get"];
const LIBRARY = "node_modules/library/lib/index.js";
const TARBALL = `raftkv-${manifestOf(".").version}.tgz`;

const installsIn = ({ cwd }) => readFileSync(join(cwd, "installs"), "utf8").trim().split("\n").map(Number);
const remove = ({ cwd }, path) => rmSync(join(cwd, path), { recursive: true });
const untilInstalling = ({ cwd }) =>
  until("the install has begun", () => existsSync(join(cwd, "node_modules/library")));
const untilTold = (command, pattern) => until(`it says ${pattern}`, () => pattern.test(command.err));

describe("commands of one checkout", () => {
  it("wait for the first install, say for whom, and `npx raftkv` waits for the cluster too", () =>
    inTinyCheckout(async ({ shell, type }) => {
      write(shell.cwd, { hold: "", slow: "" });
      const start = type("npm start");
      await untilInstalling(shell);
      const [get, build] = [type("npx --no-install raftkv get"), type("npm run build")];
      await untilTold(build, /waiting for `npm start` \(process \d+\), which installs or builds/);
      await untilTold(get, /waiting for `npm start`/);
      remove(shell, "hold");
      expect(await build.ended).to.equal(0);
      const later = type(RAFTKV.join(" "));
      await untilTold(later, /waiting for `npm start` \(process \d+\), which starts the cluster/);
      remove(shell, "slow");
      expect([await get.ended, get.out, await later.ended, later.out]).to.deep.equal([
        0,
        "1 up\n",
        0,
        "1 up\n",
      ]);
      expect(start.err).to.contain("The cluster is up");
      expect(installsIn(shell)).to.have.length(1);
    }));

  it("install once when several begin at the same moment", () =>
    inTinyCheckout(async ({ shell }) => {
      await Promise.all([1, 2, 3, 4].map(() => step(BUILD, shell)));
      expect(installsIn(shell)).to.have.length(1);
    }));

  it("take over the user's `pnpm install`, and complete a partial one", () =>
    inTinyCheckout(async ({ shell }) => {
      await step(["pnpm", "install"], shell);
      await step(BUILD, shell);
      expect(installsIn(shell)).to.have.length(1);
      write(shell.cwd, { "node_modules/.pnpm/lock.yaml": "a part", "node_modules/.modules.yaml": "later" });
      await step(BUILD, shell);
      expect(installsIn(shell)).to.have.length(2);
    }));

  it("build when `npx raftkv` is the first of them", () =>
    inTinyCheckout(async ({ shell }) => {
      expect(await step(["npx", "--no-install", "raftkv", "get"], shell)).to.equal("1 down\n");
    }));

  for (const signal of ["SIGINT", "SIGKILL"]) {
    it(`install anew after ${signal} in the middle of an install`, () =>
      inTinyCheckout(async ({ shell, type }) => {
        write(shell.cwd, { hold: "" });
        const first = type("npm start");
        await untilInstalling(shell);
        await until("pnpm is known", () => readdirSync(join(shell.cwd, ".checkout/claims")).length === 3);
        first.signal(signal);
        await first.ended;
        expect(first.err).to.not.contain("registry");
        const next = type(BUILD.join(" "));
        if (signal === "SIGKILL") {
          await untilTold(next, /waiting for a program of an earlier command/);
          process.kill(-installsIn(shell)[0], signal);
        }
        await until("the second install has begun", () => installsIn(shell).length === 2);
        remove(shell, "hold");
        expect(await next.ended).to.equal(0);
        expect(existsSync(join(shell.cwd, LIBRARY))).to.equal(true);
        expect(await step(RAFTKV, shell)).to.equal("1 down\n");
      }));
  }

  it("never run a stale command: a change is built, a syntax error stops it, and a deleted file goes", () =>
    inTinyCheckout(async ({ shell, type }) => {
      write(shell.cwd, { "packages/a/src/old.ts": "" });
      await step(["node", "scripts/run.mjs", "declarations"], shell);
      write(shell.cwd, { "packages/a/src/index.ts": "export const a: number = 2;" });
      remove(shell, "packages/a/src/old.ts");
      expect(await step(RAFTKV, shell)).to.equal("2 down\n");
      expect(readdirSync(join(shell.cwd, "packages/a/dist")).join()).to.not.contain("old");
      write(shell.cwd, { "packages/a/src/index.ts": "export const = ;" });
      const broken = type(RAFTKV.join(" "));
      expect([await broken.ended, broken.out]).to.deep.equal([70, ""]);
      expect(broken.err).to.contain("packages/a/src/index.ts");
    }));

  it("redo an install or a build that is spoilt, and touch nothing otherwise", () =>
    inTinyCheckout(async ({ shell }) => {
      const at = (path) => join(shell.cwd, path);
      await step(BUILD, shell);
      const compiledAt = statSync(at("packages/a/dist/index.js")).mtimeMs;
      write(shell.cwd, { "node_modules/.cache/other": "", ".checkout/claims/lock.1-of_a_boot_before": "" });
      await step(BUILD, shell);
      expect([installsIn(shell).length, statSync(at("packages/a/dist/index.js")).mtimeMs]).to.deep.equal([
        1,
        compiledAt,
      ]);

      const damages = [
        [0, () => remove(shell, "node_modules/.raftkv-install")],
        [1, () => write(shell.cwd, { "node_modules/.package-lock.json": "" })],
        [0, () => remove(shell, "packages/a/dist/index.js")],
        [0, () => truncateSync(at("packages/cli/dist/bundle/command.cjs"), 0)],
        [0, () => remove(shell, "packages/a/dist")],
        [0, () => remove(shell, ".checkout")],
      ];
      for (const [installs, damage] of damages) {
        const before = installsIn(shell).length;
        damage();
        expect(await step(RAFTKV, shell), String(damage)).to.equal("1 down\n");
        expect(installsIn(shell).length - before, String(damage)).to.equal(installs);
        expect(readFileSync(at(LIBRARY), "utf8")).to.equal("some code\n");
      }
    }));
});

describe("a checkout on any machine", () => {
  it("has its command after a ZIP file has lost links and run bits, and ships no file of Finder", () =>
    inTinyCheckout(async ({ shell }) => {
      write(shell.cwd, { "bin/raftkv": "a path", "packages/.DS_Store": "", "contrib/systemd/.DS_Store": "" });
      chmodSync(join(shell.cwd, "packages/cli/bin/raftkv.cjs"), 0o644);
      await step(BUILD, shell);
      expect(await step(["bin/raftkv", "get"], shell)).to.equal("1 down\n");
      expect(readdirSync(join(shell.cwd, "packages/cli/dist/bundle")).join()).to.not.contain("DS_Store");
    }));

  it("needs no install script of pnpm", () =>
    inTinyCheckout(async ({ shell }) => {
      renameSync(join(shell.cwd, "tools/pnpm"), join(shell.cwd, "tools/native"));
      write(shell.cwd, {
        "tools/pnpm": "#!/bin/sh\necho 1.0.0",
        "tools/npm": '#!/bin/sh\nmkdir -p "$3" && cp -R fetched "$3/node_modules"',
        "fetched/pnpm/bin/pnpm.mjs": `import { execFileSync } from "node:child_process";
          execFileSync("native", process.argv.slice(2), { stdio: "inherit" });`,
      });
      for (const name of ["npm", "pnpm"]) chmodSync(join(shell.cwd, "tools", name), 0o755);
      await step(BUILD, shell);
      expect(installsIn(shell)).to.have.length(1);
    }));

  it("replaces the libraries of another system, processor or C library", () =>
    inTinyCheckout(async ({ shell }) => {
      let machine = "";
      for (const change of [
        'process.report.getReport = () => ({ header: { glibcVersionRuntime: "2.36" } });',
        "process.report.getReport = () => ({ header: {} });",
        'Object.defineProperty(process, "arch", { value: "other" });',
        'Object.defineProperty(process, "platform", { value: "other" });',
      ]) {
        machine += change;
        write(shell.cwd, { [LIBRARY]: "foreign code" });
        await step(
          ["node", "--eval", `${machine} import("./scripts/install.mjs").then((it) => it.install())`],
          shell,
        );
        expect(readFileSync(join(shell.cwd, LIBRARY), "utf8"), change).to.equal("some code\n");
      }
    }));

  it("keeps no declarations of the sources before a pull, and the next build writes them anew", () =>
    inTinyCheckout(async ({ shell }) => {
      const [changed, same] = ["a", "cli"].map((name) =>
        join(shell.cwd, "packages", name, "dist/index.d.ts"),
      );
      await step(BUILD, shell);
      write(shell.cwd, { "packages/a/src/index.ts": "export const a: number = 1, added = 2;" });
      await step(RAFTKV, shell);
      expect([existsSync(changed), existsSync(same)]).to.deep.equal([false, true]);
      await step(BUILD, shell);
      expect(readFileSync(changed, "utf8")).to.contain("added");
    }));
});

describe("packing @long", () => {
  async function expectToRun(path, shell, flags = []) {
    const project = { ...newProject(join(shell.cwd, "..", "project")), env: shell.env };
    await step(["npm", "install", "--offline", ...flags, join(shell.cwd, path)], project);
    expect(await step(RAFTKV, project)).to.equal("1 down\n");
  }
  const compiledIn = ({ cwd }) => readFileSync(join(cwd, "packages/cli/dist/main.js"), "utf8");

  it("by `npm run pack` gives a tarball that runs, also twice, but not beside another version", () =>
    inTinyCheckout(async ({ shell, type }) => {
      write(shell.cwd, { "my tarballs/notes.txt": "", [`my tarballs/${TARBALL}`]: "of an earlier call" });
      await step(["npm", "run", "pack", "--", "my tarballs"], shell);
      await expectToRun(join("my tarballs", TARBALL), shell);
      write(shell.cwd, { "old/raftkv-client-0.1.0.tgz": "" });
      const refused = type("npm run pack -- old");
      expect(await refused.ended).to.equal(1);
      expect(refused.err).to.contain("raftkv-client-0.1.0.tgz is of another version");
    }));

  it("by a plain `npm pack` gives a tarball that runs, and leaves the build as it was", () =>
    inTinyCheckout(async ({ shell }) => {
      const [{ filename }] = JSON.parse(await step(["npm", "pack", "--json"], shell));
      expect(filename).to.equal(TARBALL);
      expect(compiledIn(shell)).to.contain('from "@raftkv/a"');
      await expectToRun(filename, shell);
    }));

  it("by `npm install --install-links` gives a copy that can be imported", () =>
    inTinyCheckout(async ({ shell }) => {
      await expectToRun(".", shell, ["--install-links"]);
      await step(["node", "--input-type=module", "--eval", 'import "raftkv"'], {
        ...shell,
        cwd: join(shell.cwd, "../project"),
      });
    }));

  it("that ends before `postpack` is undone by the next command", () =>
    inTinyCheckout(async ({ shell, type }) => {
      expect(await type("npm pack --pack-destination nowhere").ended).to.not.equal(0);
      expect(compiledIn(shell)).to.contain('from "../../a/dist/index.js"');
      await step(BUILD, shell);
      expect(compiledIn(shell)).to.contain('from "@raftkv/a"');
    }));
});

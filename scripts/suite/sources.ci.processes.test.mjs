import { cpSync, readFileSync, readdirSync, realpathSync, renameSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { until } from "../../tests/kit/dist/index.js";
import { inTinyCheckout, write } from "../checkout/tiny-checkout.mjs";
import { step } from "../package/steps.mjs";

const SOURCE = "packages/a/src/index.ts";
const TEST = "packages/cli/test/a.processes.test.ts";
const MOCHA = "node node_modules/mocha/bin/mocha.js";
const COMMAND = "packages/cli/bin/raftkv.cjs";
/** The types move the throw to another line of the compiled file. */
const THROWS = `type Gone = 1;

export function a(): Gone {
  throw new Error("planted");
}`;

const FILES = {
  ".mocharc.json": readFileSync(".mocharc.json", "utf8"),
  "tests/kit/dist/clock-hook.js": "",
  "tests/kit/dist/open-things.js": "",
  "tests/kit/dist/index.js": "export const shareOf = (all) => all;",
  "packages/cli/src/main.ts": `import { a } from "@raftkv/a";
    try { console.log(a()); } catch (error) { console.log(error.stack); }`,
  // The wait makes mocha import the file instead of requiring it.
  [TEST]: `import { execFileSync } from "node:child_process";
    import { a } from "@raftkv/a";
    await null;
    it("calls", () => console.log("module:", a() as number));
    it("starts", () => console.log("bundle:", String(execFileSync(process.execPath, ["${COMMAND}"]))));`,
};

const returning = (value) => `export const a = (): number => ${value};`;

/** Calls `use` in an installed tiny checkout, in which mocha has the real settings. */
function withMocha(use) {
  return inTinyCheckout(async (checkout) => {
    const { cwd } = checkout.shell;
    cpSync("tests/support", join(cwd, "tests/support"), { recursive: true });
    await step(["node", "scripts/run.mjs", "declarations"], checkout.shell);
    write(cwd, { ...FILES, [SOURCE]: returning(1) });
    for (const name of ["chai", "mocha"])
      symlinkSync(realpathSync(join("node_modules", name)), join(cwd, "node_modules", name));
    const printed = async (line) => {
      const command = checkout.type(line);
      await command.ended;
      return command.out + command.err;
    };
    return use({ ...checkout, cwd, printed });
  });
}

describe("plain mocha", () => {
  it("tests an edit without a build, also in the bundle and in workers, and no old build after a syntax error", () =>
    withMocha(async ({ cwd, printed }) => {
      for (const [value, options] of [
        [2, ""],
        [3, "--parallel --jobs 2"],
      ]) {
        write(cwd, { [SOURCE]: returning(value) });
        expect(await printed(`${MOCHA} ${options} ${TEST}`))
          .to.include(`module: ${value}`)
          .and.include(`bundle: ${value}`);
      }
      write(cwd, { [SOURCE]: returning("") });
      expect(await printed(`${MOCHA} ${TEST}`))
        .to.include(SOURCE)
        .and.not.include("module:");
      expect(await printed(`${MOCHA} --watch ${TEST}`)).to.include("npm test -- --watch");
    }));
});

describe("npm test -- --watch", () => {
  it("tests each edit, also after a syntax error and when an editor replaces the file, until it is interrupted", () =>
    withMocha(async ({ cwd, type }) => {
      const watching = type(`node scripts/run.mjs test --watch ${TEST}`);
      const untilRun = (count) =>
        until(`run ${count} has ended`, () => watching.out.split("waiting for").length > count);
      const edits = [
        [SOURCE, returning("")],
        [SOURCE, returning(2)],
        [TEST, 'it("a", () => console.log("module: 3"));'],
      ];
      for (const [index, [path, text]] of edits.entries()) {
        await untilRun(index + 1);
        write(cwd, { draft: text });
        renameSync(join(cwd, "draft"), join(cwd, path));
      }
      await untilRun(4);
      expect(watching.out.match(/(?:module|bundle): \d/g).join()).to.equal(
        "module: 1,bundle: 1,module: 2,bundle: 2,module: 3",
      );
      watching.signal("SIGINT");
      await watching.ended;
    }));
});

describe("the line of a source", () => {
  it("is in the trace of a test, of the command that it starts, and of the checkout's command", () =>
    withMocha(async ({ cwd, printed }) => {
      write(cwd, { [SOURCE]: THROWS });
      const place = `${SOURCE}:4:9`;
      expect(await printed("bin/raftkv")).to.include(place);
      expect(await printed(`${MOCHA} ${TEST} -g calls`))
        .to.include(place)
        .and.include(`${TEST}:4:`);
      expect(await printed(`${MOCHA} ${TEST} -g starts`)).to.include(place);
    }));

  it("is known to coverage tools and debuggers, for which the command runs the separate modules", () =>
    withMocha(async ({ cwd, printed }) => {
      expect(await printed("bin/raftkv")).to.include("1\n");
      await printed(`env NODE_V8_COVERAGE=covered node ${COMMAND}`);
      const [report] = readdirSync(join(cwd, "covered"));
      const maps = Object.values(
        JSON.parse(readFileSync(join(cwd, "covered", report), "utf8"))["source-map-cache"],
      );
      expect(maps.flatMap(({ data }) => data.sources).join()).to.include(SOURCE);
      write(cwd, { "packages/cli/dist/main.js": 'console.log("separate");' });
      expect(await printed(`node --inspect=127.0.0.1:0 ${COMMAND}`)).to.include("separate");
      expect(await printed(`node ${COMMAND}`)).to.equal("1\n");
    }));
});

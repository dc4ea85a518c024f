import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { expect } from "chai";
import { PATIENCE_MS, until } from "../../tests/kit/dist/index.js";
import { identityOf, isRunning } from "../checkout/processes.mjs";
import { write } from "../checkout/tiny-checkout.mjs";
import { inTemporaryFolder } from "../package/steps.mjs";
import { compiledPath, filesOf } from "./files.mjs";
import { TIERS } from "./marks.mjs";
import { runMocha } from "./mocha.mjs";

/** Runs files, given by name and source, as `npm test` does. */
function runAll(sources, env = {}) {
  return inTemporaryFolder(async (folder) => {
    write(folder, sources);
    const files = Object.keys(sources).map((name) => join(folder, name));
    const options = { args: ["--parallel", "--jobs", "2"], silenceMs: PATIENCE_MS, output: "ignore" };
    return runMocha(files, { ...options, env: { PATH: process.env.PATH, ...env } });
  });
}

const reasons = ({ failed }) => failed.map(({ error }) => error.split("\n")[0]);

describe("a test run", () => {
  it("has every test file that git knows", function () {
    if (!existsSync(".git")) this.skip();
    const known = execFileSync("git", ["ls-files", "*.test.ts", "*.test.mjs", ":!examples"], {
      encoding: "utf8",
    });
    const sources = known.split("\n").filter((path) => existsSync(path));
    expect(sources.length).to.be.above(100);
    expect(TIERS.flatMap((tier) => filesOf([tier]))).to.include.members(sources.map(compiledPath));
  });

  it("takes each test in exactly one tier, by the latest mark of its file, its suite and its title", async () => {
    const fails = (title) => `it("${title}", () => { throw new Error(); });`;
    const sources = {
      "a.test.mjs": `${fails("a")} ${fails("b @ci")} describe("c @long", () => { ${fails("d @ci")} });`,
      "e.ci.test.mjs": `${fails("e")} ${fails("f @long")}`,
    };
    const ran = [];
    for (const tier of TIERS)
      ran.push(
        (await runAll(sources, { RAFTKV_TEST_TIERS: tier })).failed.map(({ title }) => title).toSorted(),
      );
    expect(ran).to.deep.equal([["a"], ["b @ci", "e"], ["c @long d @ci", "f @long"]]);
  });

  it("counts what passed and was skipped, and fails for each way in which a file can go wrong", async () => {
    const totals = await runAll(
      {
        "a.test.mjs": 'it("a", () => {}); it("b", function () { this.skip(); });',
        "wrong's.test.mjs": 'it("c", () => { throw new Error("wrong"); });',
        "exits.test.mjs": 'it("d", () => { process.reallyExit(0); });',
        "loads.test.mjs": 'throw new Error("unloadable");',
        "stray.test.mjs": 'it("e", () => { void Promise.reject(new Error()); });',
        "z-stray.test.mjs": 'void Promise.reject(new Error()); it("f", () => {});',
      },
      { RAFTKV_SEED: "7", RAFTKV_TEST_TIERS: TIERS.join() },
    );
    expect(totals).to.include({ passed: 1, skipped: 1 });
    expect(totals.failed).to.have.length(5);
    expect(reasons(totals)).to.include.members(["Error: wrong", "Error: unloadable"]);
    expect(totals.failed.find(({ title }) => title === "c").again).to.match(
      /^again: RAFTKV_SEED=7 npm run test:long -- '.*wrong'\\''s.test.mjs'$/,
    );
  });

  it("ends a test that blocks the event loop, with the process that it waits for, and names its file", () =>
    inTemporaryFolder(async (folder) => {
      const [file, pidFile] = [join(folder, "hangs.processes.test.mjs"), join(folder, "pid")];
      const script = JSON.stringify(`echo $$ > ${pidFile}.new; mv ${pidFile}.new ${pidFile}; exec sleep 600`);
      // The listener lets mocha outlive its child, as it may on a busy machine, and report that death as a failure.
      const source = `import { execSync } from "node:child_process"; process.on("SIGTERM", () => {});
        it("hangs", () => void execSync(${script}));`;
      write(folder, { "hangs.processes.test.mjs": source });
      mock.timers.enable({ apis: ["setTimeout"] });
      const running = runMocha([file], { env: { PATH: process.env.PATH }, silenceMs: 600_000 });
      await until("the test hangs", () => existsSync(pidFile));
      const sleeper = identityOf(Number(readFileSync(pidFile, "utf8")));
      mock.timers.tick(600_000);
      mock.timers.reset();
      const { failed } = await running;
      expect(failed).to.have.length(1);
      expect(`${failed[0].title} ${failed[0].error}`).to.match(/hangs\.processes\.test\.mjs it hangs/);
      await until("its child is gone", () => !isRunning(sleeper, { asGroup: false }));
    }));
});

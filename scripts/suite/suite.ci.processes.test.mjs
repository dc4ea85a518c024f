import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { PATIENCE_MS, until } from "../../tests/kit/dist/index.js";
import { MOCHA, runBatch } from "./batch.mjs";
import { batchesOf, compiledPath, everydayFiles, longFiles, testFiles } from "./plan.mjs";
import { runPool } from "./pool.mjs";

describe("the plan of a test run", () => {
  it("has every test file that git knows", function () {
    if (!existsSync(".git")) {
      console.log("skipped: this is no git checkout");
      this.skip();
    }
    const patterns = ["*.test.ts", "*.test.mjs", ":!examples"];
    const known = execFileSync("git", ["ls-files", ...patterns], { encoding: "utf8" });
    const sources = known.split("\n").filter((path) => existsSync(path));
    expect(sources.length).to.be.above(100);
    expect(testFiles()).to.include.members(sources.map(compiledPath));
  });

  it("runs each file in full in one of the two tiers", () => {
    const [quick, full] = [everydayFiles(), longFiles()];
    expect([...new Set([...quick, ...full])]).to.have.members(testFiles());
    expect(quick.filter((file) => file.includes(".ci."))).to.deep.equal([]);
    expect(full).to.include("packages/fsm/dist-test/histories.test.js");
    expect(full).not.to.include("packages/raft/dist-test/core/election.test.js");
  });

  it("keeps files that start nodes or processes apart from the others", () => {
    const [a, b, c, d] = ["a", "b.nodes", "c.processes", "d"].map((name) => `p/dist/${name}.test.js`);
    expect(batchesOf([a, b, c, d], {})).to.have.deep.members([[a, d], [b], [c]]);
  });

  it("has each file once: the longest first and alone, the short ones of a package together", () => {
    const [a, b, c, d, e] = [
      "p/a/dist-test/1",
      "p/a/dist-test/2",
      "p/a/dist-test/x/3",
      "p/b/dist/4",
      "p/b/dist/5",
    ];
    expect(batchesOf([a, b, c, d, e], { [b]: 40, [e]: 80 })).to.deep.equal([[e], [b], [a, c], [d]]);
    const many = Array.from({ length: 160 }, (_, at) => `p/a/dist-test/${at}`);
    expect(batchesOf(many, {}).map((batch) => batch.length)).to.deep.equal([144, 16]);
  });
});

describe("a test run", () => {
  let folder = "";
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "raftkv-suite-test-"));
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  /** Each source is a batch of its own. */
  async function runAll(sources, silenceMs = PATIENCE_MS) {
    const batches = sources.map((source, at) => {
      const path = join(folder, `${at}.test.mjs`);
      writeFileSync(path, source);
      return [path];
    });
    const said = [];
    const totals = await runPool(batches, { workers: 2, silenceMs, say: (line) => said.push(line) });
    return { ...totals, failed: totals.failed.map(({ title, error }) => [title, error].join(": ")), said };
  }

  it("counts what passed, failed and was skipped, and a process that ends early as a failure", async () => {
    const { passed, skipped, failed, said } = await runAll([
      'it("a", () => {}); it("b", function () { console.log("skipped: no moon"); this.skip(); });',
      'it("c", () => {}); it("d", () => { throw new Error("wrong"); });',
      'it("e", () => { process.reallyExit(0); }); it("f", () => {});',
      'it("g", () => { process.kill(process.pid, "SIGKILL"); });',
    ]);
    expect({ passed, skipped }).to.deep.equal({ passed: 2, skipped: 1 });
    expect(failed.map((line) => line.split("\n")[0])).to.have.members([
      "d: Error: wrong",
      "e: mocha ended with 0 before its last test",
      "g: mocha ended with SIGKILL",
    ]);
    expect(said.join("\n")).to.contain("skipped: no moon");
  });

  for (const [how, ending] of Object.entries({ fails: "throw new Error()", dies: "process.reallyExit(1)" })) {
    it(`gives a line that repeats the seed and the size of a test that ${how}`, async () => {
      const path = join(folder, "a store's $test.test.mjs");
      const kit = JSON.stringify(new URL("../../tests/kit/dist/index.js", import.meta.url));
      writeFileSync(
        path,
        `import { byTier, seeds } from ${kit};
        it("a", () => { console.log("drew", ...seeds(byTier(2, 3))); ${ending}; });`,
      );
      const env = { PATH: process.env.PATH };
      const { failed, output } = await runBatch([path], {
        env: { ...env, RAFTKV_SEED: "fresh", RAFTKV_TEST_TIER: "quick" },
        silenceMs: 600_000,
      });
      // `npm test` would wait for a build before it started mocha.
      const line = failed[0].again.replace(/^again: (.*)npm test --/, `$1node ${MOCHA}`);
      const { status, stdout } = spawnSync("sh", ["-c", line], { env, encoding: "utf8" });
      expect(stdout).to.contain(/drew \d+ \d+\n/.exec(output)[0]);
      expect(status).to.equal(1);
    });
  }

  it("ends a test that blocks the event loop, with the process that it waits for, and names it", async () => {
    const pidFile = join(folder, "pid");
    const source = `import { spawnSync } from "node:child_process";
      it("waits for ever", function () { this.timeout(0); spawnSync("sh", ["-c", 'echo $$ > "$0"; exec sleep 600', ${JSON.stringify(pidFile)}]); });`;
    // On a busy machine mocha may take longer than the limit to start, so the limit doubles on each try.
    let failed = [];
    for (let silenceMs = 2_000; !existsSync(pidFile) && silenceMs < 60_000; silenceMs *= 2)
      ({ failed } = await runAll([source], silenceMs));
    expect(failed).to.have.length(1);
    expect(failed[0]).to.contain("waits for ever: it hangs");
    const pid = readFileSync(pidFile, "utf8").trim();
    await until(`process ${pid} is gone`, () => /^Z?$/.test(stateOf(pid)));
  });
});

/** Returns the process's state letter from `ps`, or "" if there is no such process. */
function stateOf(pid) {
  try {
    return execFileSync("ps", ["-o", "stat=", "-p", pid], { encoding: "utf8" }).trim().slice(0, 1);
  } catch (error) {
    if (error.status !== 1) throw error;
    return "";
  }
}

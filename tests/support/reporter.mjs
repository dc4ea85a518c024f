// mocha's spec report. Where RAFTKV_TEST_EVENTS names a file, what happens goes there too, a line of JSON each:
// scripts/suite/batch.mjs counts by them, and learns which test it was when a process hangs or dies.
import fs from "node:fs";
import Mocha from "mocha";
import { replayLine } from "../../scripts/suite/replay.mjs";
import { usedSeed } from "../kit/dist/seed.js";

// Some tests make functions of `fs` fail, and their stubs are still in place when their result is reported.
const { openSync, writeSync } = fs;

export default class SpecWithEvents extends Mocha.reporters.Spec {
  constructor(runner, options) {
    super(runner, options);
    const env = { ...process.env };
    const allFiles = new Set([...runner.suite.suites, ...runner.suite.tests].map(({ file }) => file));
    // A root hook belongs to no file.
    const again = ({ file }) => replayLine(file ? [file] : [...allFiles], usedSeed(), env);
    runner.once("end", () => {
      for (const line of new Set(this.failures.map(again))) console.log(line);
    });
    const path = process.env.RAFTKV_TEST_EVENTS;
    if (path === undefined) return;
    // Tests that start mocha themselves must not be counted by what that one runs.
    delete process.env.RAFTKV_TEST_EVENTS;
    const events = openSync(path, "a");
    const tell = (event) => writeSync(events, `${JSON.stringify(event)}\n`);
    let beginMs = 0;
    runner.on("suite", (suite) => {
      if (suite.parent?.root !== true) return;
      beginMs = performance.now();
      tell({ kind: "begin", title: suite.fullTitle() });
    });
    runner.on("suite end", (suite) => {
      if (suite.parent?.root === true)
        tell({ kind: "suite", file: suite.file, ms: performance.now() - beginMs });
    });
    runner.on("test", (test) => tell({ kind: "begin", title: test.fullTitle() }));
    runner.on("pass", () => tell({ kind: "pass" }));
    runner.on("pending", (test) => tell({ kind: "skip", title: test.fullTitle() }));
    runner.on("fail", (test, error) => {
      tell({
        kind: "fail",
        title: test.fullTitle(),
        error: error.stack ?? String(error),
        again: again(test),
      });
    });
    runner.once("end", () => tell({ kind: "end" }));
  }
}

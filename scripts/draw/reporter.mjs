// Mocha's reporter in a probed copy. It runs only the ordered tests, and tells the probe which of them is running.
import { relative } from "node:path";
import EventReporter from "../../tests/support/reporter.mjs";
import { probe } from "./probe.mjs";

export default class ProbingReporter extends EventReporter {
  constructor(runner, options) {
    super(runner, options);
    const { begin, titles } = probe;
    const wanted = new Set(titles);
    if (titles !== null) runner.grep({ test: (title) => wanted.has(title) });
    runner.on("suite", ({ file, root }) => root || begin(relative(".", file), null));
    runner.on("test", (test) => begin(relative(".", test.file), test.fullTitle()));
    runner.on("test end", (test) => begin(relative(".", test.file), null));
  }
}

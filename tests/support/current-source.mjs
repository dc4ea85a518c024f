// Lets plain `npx mocha FILE.ts` test the current source: it builds what has changed, and loads the compiled test.
import { relative, resolve } from "node:path";
import Mocha from "mocha";
import { compiledPath } from "../../scripts/suite/files.mjs";

if (process.argv.includes("--watch") || process.argv.includes("-w")) {
  console.error("error: mocha would run the old modules again: use `npm test -- --watch FILE`");
  process.exit(2);
}

// Whoever has built sets this variable, so that no worker or nested run builds under the feet of other tests.
if (process.env.RAFTKV_TEST_BUILT !== "1") {
  const { withLock } = await import("../../scripts/checkout/lock.mjs");
  const { makeReady } = await import("../../scripts/checkout/ready.mjs");
  const code = await withLock("`mocha`", makeReady);
  if (code !== 0) process.exit(code);
  process.env.RAFTKV_TEST_BUILT = "1";
}

// Node.js 20 has no loader hook that covers both `require` and `import`, and mocha tries both.
const loadFiles = Reflect.get(Mocha.prototype, "loadFilesAsync");
Mocha.prototype.loadFilesAsync = function (options) {
  this.files = this.files.map((file) => resolve(compiledPath(relative(".", file))));
  return loadFiles.call(this, options);
};

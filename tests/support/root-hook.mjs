// Loaded by .mocharc.json into every test run. mocha lets go of a promise that nobody awaited: the run exits 0 (J).
// Here such a rejection fails the test that it came out of; one that belongs to no test fails the run.
import { getActiveResourcesInfo } from "node:process";
import { scheduler } from "node:timers/promises";
import { config } from "chai";
import { tierOf } from "../../scripts/suite/marks.mjs";
import { misnamed } from "./started.mjs";

// chai's proxies catch misspelt assertions, as the compiler does, and they make each assertion several times as dear.
config.useProxy = false;

/** A handle that outlives the tests of its file by this time was not closed. */
const EXIT_GRACE_MS = Number(process.env.RAFTKV_TEST_EXIT_GRACE_MS ?? 15_000);
const POLL_MS = 10;
/** Tests fake the timers, so the real one is captured before any test runs. */
const realWait = scheduler.wait.bind(scheduler);

/** By promise, because mocha emits the event a second time for every listener. */
const strays = new Map();
const watched = new WeakSet();
const TIERS = process.env.RAFTKV_TEST_TIERS?.split(",") ?? null;
let files = [];
let openAtStart = [];

const noteStray = (reason, promise) => strays.set(promise, reason);
process.on("unhandledRejection", noteStray);
// A worker of mocha removes all listeners after each file, and the next file may reject a promise while it loads.
// A simulation puts a listener of its own in place of this one, and restores it afterwards.
process.on("removeListener", (name, listener) => {
  if (listener !== noteStray) return;
  queueMicrotask(() => process.listenerCount(name) === 0 && process.on(name, noteStray));
});
process.on("exit", () => {
  if (strays.size === 0) return;
  console.error(strayError("outside of any test").message);
  // Not exitCode: mocha's own listener comes later and would set it back to 0.
  process.exit(1);
});

/** Node.js reports an unhandled rejection once the microtasks have run; two turns later it has. */
function settle(next) {
  setImmediate(() => setImmediate(() => next()));
}

function strayError(where) {
  const reasons = [...strays.values()];
  strays.clear();
  const lines = reasons.map((reason) => (reason instanceof Error ? reason.stack : String(reason)));
  const error = new Error(`${reasons.length} unhandled rejection(s) ${where}:\n${lines.join("\n")}`);
  error.stack = error.message;
  return error;
}

/** Puts the check behind the test's own body: a failing afterEach hook would end the whole run instead. */
function watch(test) {
  if (test.fn === undefined || watched.has(test.fn)) return;
  const body = test.fn;
  const found = () => (strays.size > 0 ? strayError("in this test") : misnamed(files));
  const checked =
    body.length > 0
      ? function (done) {
          return body.call(this, (error) => settle(() => done(error ?? found())));
        }
      : async function () {
          await body.call(this);
          await new Promise(settle);
          const stray = found();
          if (stray !== undefined) throw stray;
        };
  watched.add(checked);
  test.fn = checked;
}

/** Removes the tests of other runs. */
function select(suite) {
  suite.tests = suite.tests.filter((test) => TIERS.includes(tierOf(test.file, test.titlePath())));
  suite.suites.forEach(select);
}

/** Returns the kinds of the handles that were opened since the tests began, and still keep the process alive. */
function leftOpen() {
  const open = getActiveResourcesInfo();
  for (const kind of openAtStart) if (open.includes(kind)) open.splice(open.indexOf(kind), 1);
  return open;
}

/** Fails if the tests have left a rejection or an open handle behind. */
async function expectNothingLeft() {
  await new Promise(settle);
  // The timer of this hook would count as open.
  this.test.clearTimeout();
  for (let waitedMs = 0; leftOpen().length > 0 && waitedMs < EXIT_GRACE_MS; waitedMs += POLL_MS) {
    await realWait(POLL_MS);
    await new Promise(settle);
  }
  if (strays.size > 0) throw strayError("outside of any test");
  const open = leftOpen().join(", ");
  if (open !== "")
    throw new Error(`something keeps the process alive after ${[...new Set(files)].join(", ")}: ${open}`);
}

// In a parallel run, these hooks run around each file.
export const mochaHooks = {
  beforeAll() {
    const root = this.test.parent;
    files = [...root.suites, ...root.tests].map(({ file }) => file);
    if (TIERS !== null) select(root);
    // The last hooks of the previous file may have started something.
    misnamed(files);
    // The standard streams are opened at their first use.
    void [process.stdout, process.stderr];
    openAtStart = getActiveResourcesInfo();
    // A hook that is added now runs after those of the files.
    root.afterAll(expectNothingLeft);
  },

  beforeEach() {
    watch(this.currentTest);
  },
};

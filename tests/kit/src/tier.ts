// A plain `npm test` is the quick tier. `npm run test:tools` runs what it leaves out: see scripts/suite/only-long.mjs.

const IS_QUICK = process.env["RAFTKV_TEST_QUICK"] === "1";

/** Returns `quick` in a plain `npm test` and `full` otherwise. Use it for seed counts and load sizes. */
export function byTier<T>(quick: T, full: T): T {
  return IS_QUICK ? quick : full;
}

/** Declares a test that a plain `npm test` omits. Another test of the same feature must remain in the quick tier. */
export function itLong(title: string, body: (this: Mocha.Context) => unknown): void {
  if (!IS_QUICK) Object.assign(it(title, body), { isLong: true });
}

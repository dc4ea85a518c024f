// A plain `npm test` is the quick tier. `npm run test:tools` then runs every test file that uses these two once more, in full.

const IS_QUICK = process.env["RAFTKV_TEST_QUICK"] === "1";

/** Gives `quick` in a plain `npm test`, and `full` in every other run. It is for the number of seeds or the size of a load. */
export function byTier<T>(quick: T, full: T): T {
  return IS_QUICK ? quick : full;
}

/** Declares a test that a plain `npm test` leaves out. Another test of the same feature must stay in. */
export function itLong(title: string, body: (this: Mocha.Context) => unknown): void {
  if (!IS_QUICK) it(title, body);
}

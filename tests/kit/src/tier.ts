/** The runner lists here the tiers whose tests it wants. scripts/suite/marks.mjs gives each test its tier. */
const IS_LONG = process.env["RAFTKV_TEST_TIERS"]?.includes("long") === true;

/** Returns `full` in `npm run test:long`, and otherwise `small`. Use it for seeds and loads. */
export function byTier<T>(small: T, full: T): T {
  return IS_LONG ? full : small;
}

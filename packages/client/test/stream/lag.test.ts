import { expect } from "chai";
import { lagOf } from "../../dist/stream/lag.js";

// `lagOf` says how far a consumer is behind a stream's end. `records` is 10 minus its position, and `behindMs` is 500
// minus the time of the first record that it has yet to handle.

/** Returns the lag in a stream whose last record is number 9, of time 500. A read from the position yields `found`. */
function lagAt(
  position: unknown,
  found: object[] = [],
  info: object | null = { next: 10, lastTimestampMs: 500 },
) {
  const get = () => (position === null ? null : { text: () => JSON.stringify(position) });
  return lagOf(
    { info: () => info, read: () => found } as never,
    { stm: { client: { get } } } as never,
    "key",
    {},
  );
}

describe("lagOf", () => {
  const RECORD = { seq: 7, timestampMs: 200 };

  it("is null without a position or without a stream", async () => {
    expect([await lagAt(null), await lagAt(1, [], null)]).to.deep.equal([null, null]);
  });

  it("is zero at and beyond the end", async () => {
    for (const next of [10, 11])
      expect(await lagAt(next, [RECORD])).to.deep.equal({ next, records: 0, behindMs: 0 });
  });

  it("counts trimmed records too", async () => {
    expect(await lagAt(4, [RECORD])).to.deep.equal({ next: 4, records: 6, behindMs: 300 });
    expect(await lagAt(4)).to.deep.equal({ next: 4, records: 6, behindMs: 0 });
  });

  it("counts from the first record after a starting time", async () => {
    const position = { next: 0, fromTimestampMs: 100 };
    expect(await lagAt(position, [RECORD])).to.deep.equal({ next: 7, records: 3, behindMs: 300 });
    expect(await lagAt(position)).to.deep.equal({ next: 10, records: 0, behindMs: 0 });
  });
});

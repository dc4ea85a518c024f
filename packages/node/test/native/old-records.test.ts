import { expect } from "chai";
import { OldRecords } from "../../dist/native/old-records.js";

// `OldRecords` warns a client that appends records which are already older than their stream's retention period.
// `warns` applies a command with the given result, and returns whether the client was warned.

const append = (timestampMs: number | null) => ({ kind: "append", name: Buffer.from("s"), timestampMs });

/** Returns a connection to a stream that keeps the records from time 900 on. */
function connection(change: object = {}) {
  const stream = { id: 1, keepMs: 100, firstTimestampMs: 0, ...change };
  const warnings: string[] = [];
  const requester = { applied() {}, warn: (code: string) => warnings.push(code) };
  const serving = {
    group: { time: { nowMs: () => 1_000 } },
    store: {},
    data: { replica: { machine: { streams: { info: () => stream } } } },
  };
  const records = new OldRecords(() => serving as never);
  const warns = (command: object, result: object = { kind: "append" }) => {
    records.originFor(command as never, requester as never).applied(1, result as never);
    return warnings.splice(0).includes("RECORD_TOO_OLD");
  };
  return { stream, warns };
}

describe("OldRecords", () => {
  it("warns once of records that are trimmed at once", () => {
    const { warns } = connection();
    expect([null, 900, 899, 899].map((ms) => warns(append(ms)))).to.deep.equal([false, false, true, false]);
  });

  it("is silent if the records are kept, or were refused", () => {
    expect(connection({ keepMs: 0 }).warns(append(1))).to.equal(false);
    expect(connection({ firstTimestampMs: 900 }).warns(append(1))).to.equal(false);
    expect(connection().warns(append(1), { kind: "refused" })).to.equal(false);
  });

  it("checks the branch that ran, including its nested transactions", () => {
    const txn = { kind: "txn", then: [append(null)], else: [{ kind: "txn", then: [append(1)], else: [] }] };
    for (const succeeded of [true, false])
      expect(connection().warns(txn, { kind: "txn", succeeded })).to.equal(!succeeded);
  });

  it("warns a connection of 100 streams at most", () => {
    const { stream, warns } = connection();
    for (; stream.id <= 101; stream.id += 1) expect(warns(append(1))).to.equal(stream.id <= 100);
  });
});

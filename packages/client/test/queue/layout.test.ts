import { expect } from "chai";
import { decodeJob, encodeJob, isInline } from "../../dist/queue/layout.js";

// A job is stored as a JSON header, a newline and its data. The header is `[id, failed, attempts, backoffMs, error,
// diedAtMs, crashes?, extras?]`. Without `crashes`, all failed attempts count as crashes if there is no error, and none
// if there is one.

const JOB = {
  id: "a",
  failed: 2,
  attempts: 3,
  backoffMs: 0,
  error: null,
  diedAtMs: null,
  data: Buffer.from("1\n2"),
};

describe("a stored job", () => {
  it("has a count of crashes only if its other fields do not imply it, or extras follow", () => {
    for (const [fields, tail] of [
      [{ crashes: 2 }, "null,null"],
      [{ crashes: 1 }, "null,null,1"],
      [{ crashes: 0, error: "e", diedAtMs: 0 }, '"e",0'],
      [{ crashes: 2, error: "e" }, '"e",null,2'],
    ] as const) {
      const value = encodeJob({ ...JOB, ...fields });
      expect(Buffer.from(value).toString()).to.equal(`["a",2,3,0,${tail}]\n1\n2`);
      expect(decodeJob(value)).to.deep.equal({ ...JOB, ...fields, extras: undefined });
    }
    expect(decodeJob(encodeJob({ ...JOB, extras: { priority: "low" } }))).to.nested.include({
      crashes: 2,
      "extras.priority": "low",
    });
  });

  it("is damaged if a count is unreadable", () => {
    for (const header of ["", "{}", "[null,-1,1,0]", "[null,0,1.5,0]", '[null,0,1,"0"]'])
      expect(decodeJob(Buffer.from(`${header}\n1`)).isDamaged, header).to.equal(true);
  });

  it("loses only the optional fields that have a wrong type", () => {
    for (const extras of ["null", "1"])
      expect(decodeJob(Buffer.from(`[1,0,1,0,1,"x","x",${extras}]\n`))).to.include({
        id: null,
        error: null,
        diedAtMs: null,
        crashes: 0,
        extras: undefined,
      });
  });

  it("holds up to a KiB of data, if that leaves room for the header", () => {
    // Each row has the cluster's limit on a value, and the most data that fits. The header is allowed 600 bytes.
    for (const [valueBytes, most] of [
      [10_000, 1_024],
      [700, 100],
    ] as const)
      expect([most, most + 1].map((bytes) => isInline(Buffer.alloc(bytes), { valueBytes }))).to.deep.equal([
        true,
        false,
      ]);
  });
});

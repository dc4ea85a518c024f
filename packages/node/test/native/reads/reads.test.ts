import { expect } from "chai";
import { Op } from "@raftkv/protocol";
import { Reads } from "../../../dist/native/reads/reads.js";
import { standIn } from "../../support/stand-in.js";

describe("Reads", () => {
  it("names the keys of a get or a range, so that it need not wait for writes to other keys", () => {
    const subjects: unknown[] = [];
    const readPath = { serve: ({ subject }: { subject: unknown }) => subjects.push(subject) };
    const reads = new Reads(standIn({ readPath, requestTimeoutMs: 1_000 }));
    const get = { op: Op.get, key: Buffer.from("k") };
    const range = { op: Op.range, range: { start: get.key, end: null } };
    for (const request of [get, range, { op: Op.leaseList }]) reads.serve(standIn(request), standIn({}));
    expect(subjects).to.deep.equal([get, range, null]);
  });
});

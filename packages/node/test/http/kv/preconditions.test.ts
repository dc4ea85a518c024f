import { expect } from "chai";
import { guarded, preconditionsOf } from "../../../dist/http/kv/preconditions.js";

// A key's ETag is its revision. `preconditionsOf` parses If-Match and If-None-Match, and `guarded` wraps an operation
// in a transaction that checks them.
describe("the preconditions of a request to /kv", () => {
  it("keep the tags that are revisions, and weak ones only for If-None-Match", () => {
    const tags = '"1", 2, W/"3", "04", "x", 0, 9007199254740992';
    expect(preconditionsOf({ "if-match": tags, "if-none-match": tags })).to.deep.equal({
      match: [1, 2],
      noneMatch: [1, 2, 3],
    });
    expect(preconditionsOf({ "if-match": " * " })).to.deep.equal({ match: "*", noneMatch: null });
    expect(() => preconditionsOf({ "if-match": "x" })).to.throw("ETag");
  });

  it("run the operation exactly when RFC 9110 allows it", () => {
    const headers = [null, "*" as const, [], [1], [1, 2]];
    for (const match of headers)
      for (const noneMatch of headers)
        for (const revision of [0, 1, 2, 3]) {
          const matches = (tags: "*" | number[]) => (tags === "*" ? revision > 0 : tags.includes(revision));
          const txn = guarded({ match, noneMatch }, Buffer.from("k"), {} as never);
          // Evaluates the compares, each "equal" or "not equal", for a key at `revision`. Revision 0 is a missing key.
          const holds = txn.compares.every(
            ({ operand, relation }) => (operand === revision) === (relation === "="),
          );
          const isAllowed = (match === null || matches(match)) && (noneMatch === null || !matches(noneMatch));
          expect(holds ? txn.then : txn.else, JSON.stringify({ match, noneMatch, revision })).to.have.length(
            isAllowed ? 1 : 0,
          );
        }
  });
});

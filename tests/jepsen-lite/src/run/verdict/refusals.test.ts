import { assert } from "chai";
import type { Operation } from "@raftkv/checker";
import type { Span } from "../load.js";
import { GRACE_MS, describeRefusals, refusalsOf, unexplained } from "./refusals.js";
import type { Refusal, Trouble } from "./refusals.js";

const FAULT: Trouble = { start: 10_000, end: 20_000 };

/** Returns the refusals found for a single operation that ended at `endMs`. */
function judged(
  endMs: number,
  { error = "UNAVAILABLE", op = "read" }: { error?: string | null; op?: Operation["op"] } = {},
  troubles: readonly Trouble[] = [FAULT],
): Refusal[] {
  const span: Span = { workload: "register", startMs: endMs - 1, endMs, error };
  return refusalsOf([{ op } as Operation], [span], troubles);
}

describe("refusals", () => {
  it("while a fault is active are its doing; any other is told, with the time since", () => {
    assert.deepEqual(judged(10_000), []);
    assert.deepEqual(judged(20_000), []);
    assert.deepEqual(judged(90_000, {}, [FAULT, { start: 30_000, end: null }]), []);
    const refusal = { workload: "register", op: "read", code: "UNAVAILABLE" } as const;
    assert.deepEqual(judged(22_500), [{ ...refusal, atMs: 22_500, sinceMs: 2_500 }]);
    // A fault cannot excuse an error that happened before it.
    assert.deepEqual(judged(9_000), [{ ...refusal, atMs: 9_000, sinceMs: 9_000 }]);
  });

  it("are no answers, nor a lock that somebody else holds", () => {
    assert.deepEqual(judged(22_500, { error: null }), []);
    assert.deepEqual(judged(22_500, { error: "TIMEOUT", op: "acquire" }), []);
    assert.lengthOf(judged(22_500, { error: "UNAVAILABLE", op: "acquire" }), 1);
  });

  it("are a healthy cluster's when the grace after the last fault is over", () => {
    const endMs = 20_000 + GRACE_MS;
    assert.deepEqual(unexplained(judged(endMs)), []);
    const findings = unexplained([...judged(endMs), ...judged(endMs + 1)]);
    assert.lengthOf(findings, 1);
    assert.include(findings[0], "refused operations: 1; the first is register's read with UNAVAILABLE");
  });

  it("are told by their code", () => {
    const refusals = [...judged(20_500), ...judged(22_500), ...judged(21_000, { error: "TIMEOUT" })];
    assert.include(
      describeRefusals(refusals),
      "UNAVAILABLE 2, up to 2.5 s after it; TIMEOUT 1, up to 1.0 s after it (requests may fail for ",
    );
    assert.equal(describeRefusals([]), "none");
  });
});

import { assert } from "chai";
import { Txn, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Deadlines, LATE_MS_MAX, brokenDeadlines, latestMs } from "./deadlines.js";
import type { OverdueCall } from "./deadlines.js";

const TIMEOUT_MS = 3_000;

describe("the deadlines of clients' calls", () => {
  it("are seen to be passed, each call's own, whether it ends with an answer or an error", async () => {
    let nowMs = 0;
    const deadlines = new Deadlines(() => nowMs);
    const ends: (() => void)[] = [];
    const answered = (): Promise<void> => new Promise((resolve) => ends.push(resolve));
    const refused = (): Promise<void> => new Promise((_, reject) => ends.push(() => reject(new Error("no"))));
    const raw = {
      put: answered,
      get: refused,
      close: answered,
      txn: () => new Txn(answered),
    };
    const client = deadlines.watch(raw as unknown as Client, TIMEOUT_MS);
    const calls = [
      client.put("a", "1"),
      client.put("a", "1", { timeoutMs: 9_000 }),
      client.get("a"),
      client.txn().then(put("a", "1")).commit(),
      client.close(),
    ];
    nowMs = 8_000;
    for (const end of ends) end();
    await Promise.allSettled(calls);
    assert.deepEqual(
      deadlines.overdue,
      ["put", "get", "commit"].map((name) => ({
        name,
        timeoutMs: TIMEOUT_MS,
        dueMs: TIMEOUT_MS,
        endMs: 8_000,
      })),
    );
  });

  const call = (lateMs: number): OverdueCall => ({
    name: "put",
    timeoutMs: TIMEOUT_MS,
    dueMs: 10_000,
    endMs: 10_000 + lateMs,
  });

  it("are broken by what ends long after them, and the worst is told", () => {
    assert.deepEqual(brokenDeadlines([call(5), call(LATE_MS_MAX)], []), []);
    const findings = brokenDeadlines([call(4_000), call(5), call(6_000)], []);
    assert.lengthOf(findings, 1);
    assert.include(findings[0], "deadline: 2; the worst is a put with 3000 ms that ended 6000 ms later");
    assert.equal(latestMs([call(5), call(40)], []), 40);
    assert.equal(latestMs([], []), 0);
  });

  it("are not broken by a client whose process stood still, for as long as it did", () => {
    const standstills = [{ start: 9_000, end: 15_000 }];
    assert.deepEqual(brokenDeadlines([call(5_100)], standstills), []);
    assert.lengthOf(brokenDeadlines([call(5_100 + LATE_MS_MAX)], standstills), 1);
  });
});

import { expect } from "chai";
import { Isolation } from "../../dist/queue/worker/isolation.js";
import { encodeJob } from "../../dist/queue/layout.js";
import type { Entry } from "../../dist/queue/layout.js";
import { hidePauses, showPauses, skipTime } from "../support/steady-clock.js";

/** An epoch that holds and runs every job that it takes, while it is in `held`. A job is given by its crashes, and has three attempts. */
function shift(held = new Set<Entry>()): (...crashes: number[]) => number[] {
  const claimedJobs = {
    has: (entry: Entry) => held.has(entry),
    get isEmpty() {
      return held.size === 0;
    },
  };
  const isolation = new Isolation(
    { concurrency: 8, context: { epochs: new Set() } } as never,
    claimedJobs as never,
    held,
  );
  return (...crashes) => {
    const job = { id: null, attempts: 3, backoffMs: 0, error: null, diedAtMs: null, data: Buffer.alloc(0) };
    const due = crashes.map(
      (failed) => ({ value: encodeJob({ ...job, failed }), failed }) as Entry & { failed: number },
    );
    const backlog = { take: (_: unknown, admits: (entry: Entry) => boolean) => due.filter(admits) };
    const taken = isolation.take(backlog, {} as never);
    for (const entry of taken) held.add(entry);
    return due.filter((entry) => taken.includes(entry)).map(({ failed }) => failed);
  };
}

describe("a job whose last attempt must run alone (C15)", () => {
  beforeEach(hidePauses);
  afterEach(showPauses);

  it("is joined after a long time by ordinary jobs, but never by other suspects", () => {
    const take = shift();
    expect([take(2, 0), take(1, 0)]).to.deep.equal([[2], []]);
    skipTime(31_000);
    expect(take(1, 0, 2)).to.deep.equal([0]);
    skipTime(300_000);
    expect(take(1, 0, 2)).to.deep.equal([0]);
  });

  it("holds up the jobs behind it, except while a job runs that has outlasted the patience", () => {
    const held = new Set<Entry>();
    const take = shift(held);
    expect([take(0), take(2, 0)]).to.deep.equal([[0], []]);
    skipTime(31_000);
    expect(take(2, 0)).to.deep.equal([0]);
    skipTime(60_000);
    held.delete([...held][0] as Entry);
    expect(take(2, 0)).to.deep.equal([]);
  });
});

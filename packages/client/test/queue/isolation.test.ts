import { expect } from "chai";
import { Isolation } from "../../dist/queue/worker/isolation.js";
import { encodeJob } from "../../dist/queue/layout.js";
import type { Entry } from "../../dist/queue/layout.js";
import { hidePauses, showPauses, skipTime } from "../support/steady-clock.js";

/**
 * Returns a `take` function over an `Isolation` with a stubbed worker. Every job has three attempts, and is represented
 * by the number of times that its worker has crashed: 0 is an ordinary job, 1 a suspect, and 2 a suspect on its last
 * attempt, which must run alone. `take(2, 0)` offers two due jobs, and returns those that may be claimed. A claimed job
 * counts as running until the test deletes it from `held`.
 */
function takerOf(held = new Set<Entry>()): (...crashes: number[]) => number[] {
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

describe("Isolation (C15)", () => {
  beforeEach(hidePauses);
  afterEach(showPauses);

  it("lets ordinary jobs, but never other suspects, join a job that has run alone for 30 s", () => {
    const take = takerOf();
    expect([take(2, 0), take(1, 0)]).to.deep.equal([[2], []]);
    skipTime(31_000);
    expect(take(1, 0, 2)).to.deep.equal([0]);
    skipTime(300_000);
    expect(take(1, 0, 2)).to.deep.equal([0]);
  });

  it("claims nothing while a suspect waits to run alone, except while a job runs that outlasted a 30 s wait", () => {
    const held = new Set<Entry>();
    const take = takerOf(held);
    expect([take(0), take(2, 0)]).to.deep.equal([[0], []]);
    skipTime(31_000);
    expect(take(2, 0)).to.deep.equal([0]);
    skipTime(60_000);
    held.delete([...held][0] as Entry);
    expect(take(2, 0)).to.deep.equal([]);
  });
});

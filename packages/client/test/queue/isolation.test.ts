import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { Isolation } from "../../dist/queue/worker/isolation.js";
import { encodeJob } from "../../dist/queue/layout.js";
import type { Entry } from "../../dist/queue/layout.js";

// `Isolation` decides which due jobs a worker may claim. A job whose worker has crashed is a "suspect", and may run
// beside only a few other suspects. On its last attempt it runs alone, and is called a "loner".

// Every job has three attempts, and is represented by the number of times that its worker has crashed.
const ORDINARY = 0;
const SUSPECT = 1;
const LONER = 2;

/**
 * Returns a function that offers due jobs to an `Isolation`, and returns those that may be claimed. A claimed job
 * counts as running until the test deletes it from `held`.
 */
function takerOf(held = new Set<Entry>()): (...crashes: number[]) => number[] {
  const claimedJobs = {
    has: (entry: Entry) => held.has(entry),
    get isEmpty() {
      return held.size === 0;
    },
  };
  const isolation = new Isolation({ concurrency: 8, context: { epochs: new Set() } }, claimedJobs, held);
  return (...crashes) => {
    const job = { id: null, attempts: 3, backoffMs: 0, error: null, diedAtMs: null, data: Buffer.alloc(0) };
    const due = crashes.map(
      (failed) => ({ value: encodeJob({ ...job, failed }), failed }) as Entry & { failed: number },
    );
    const backlog = { take: (_: unknown, admits: (entry: Entry) => boolean) => due.filter(admits) };
    const taken = isolation.take(backlog, { count: 8, among: 0, due: 8, nowMs: 0 });
    for (const entry of taken) held.add(entry);
    return due.filter((entry) => taken.includes(entry)).map(({ failed }) => failed);
  };
}

describe("Isolation (C15)", () => {
  const clock = stoppedClock();

  it("lets ordinary jobs, but never other suspects, join a job that has run alone for 30 s", () => {
    const take = takerOf();
    expect(take(LONER, ORDINARY)).to.deep.equal([LONER]);
    expect(take(SUSPECT, ORDINARY)).to.deep.equal([]);
    clock.nowMs += 31_000;
    expect(take(SUSPECT, ORDINARY, LONER)).to.deep.equal([ORDINARY]);
    clock.nowMs += 300_000;
    expect(take(SUSPECT, ORDINARY, LONER)).to.deep.equal([ORDINARY]);
  });

  it("claims nothing while a suspect waits to run alone, except while a job runs that outlasted a 30 s wait", () => {
    const held = new Set<Entry>();
    const take = takerOf(held);
    expect(take(ORDINARY)).to.deep.equal([ORDINARY]);
    const [slowJob] = held;
    expect(take(LONER, ORDINARY), "the loner waits for the slow job").to.deep.equal([]);

    clock.nowMs += 31_000;
    expect(take(LONER, ORDINARY), "the slow job has outlasted the wait").to.deep.equal([ORDINARY]);

    clock.nowMs += 60_000;
    held.delete(slowJob as Entry);
    expect(take(LONER, ORDINARY), "the loner waits again, for the second job").to.deep.equal([]);

    clock.nowMs += 31_000;
    expect(take(LONER, ORDINARY), "the second wait is longer").to.deep.equal([]);
  });
});

describe("Isolation, with several kinds of job and several workers (C15)", () => {
  const clock = stoppedClock();
  // Each job has three attempts.
  const JOBS = {
    fresh: { failed: 0, crashes: 0 },
    lastAttempt: { failed: 2, crashes: 0 },
    suspect: { failed: 1, crashes: 1 },
    loner: { failed: 2, crashes: 2 },
  };
  type Kind = keyof typeof JOBS;
  // The worker wants 8 jobs, drawn at random from the first 64. `Isolation` sets `among` to 0 to take them in order.
  const CHOICE = { count: 8, among: 64, due: 8, nowMs: 0 };

  function entryOf(kind: Kind): Entry {
    const job = { id: "id", attempts: 3, backoffMs: 0, error: null, diedAtMs: null, data: Buffer.alloc(0) };
    return { name: kind, revision: 1, version: kind, value: encodeJob({ ...job, ...JOBS[kind] }) };
  }

  /** Returns a worker for eight jobs at once. Workers of one process share their `epochs`. */
  function startWorker(epochs = new Set<Isolation>()) {
    const claimed = new Set<Entry>();
    const runs = new Set<string>();
    const claimedJobs = {
      has: (entry: Entry) => claimed.has(entry),
      get isEmpty() {
        return claimed.size === 0;
      },
    };
    const config = { concurrency: 8, context: { epochs } };
    const isolation = new Isolation(config, claimedJobs, runs);
    let lastAmong = 0;
    function backlogOf(due: Kind[]) {
      const choose = ({ among }: { among: number }, admits: (entry: Entry) => boolean) => {
        lastAmong = among;
        return due.map(entryOf).filter(admits);
      };
      return { take: choose, peek: choose };
    }
    return {
      claimed,
      runs,
      choseAtRandom: () => lastAmong > 0,
      /** Returns how many of the due jobs `take` would claim, without claiming them. */
      count: (...due: Kind[]) => isolation.count(backlogOf(due), CHOICE),
      /** Offers the due jobs, and claims and returns those that are admitted. */
      take: (...due: Kind[]): string[] => {
        const taken = isolation.take(backlogOf(due), CHOICE);
        for (const entry of taken) claimed.add(entry);
        return taken.map(({ name }) => name);
      },
    };
  }

  it("holds three suspects at once, beside any number of jobs that have merely failed", () => {
    const { take } = startWorker();
    expect(take("fresh", "lastAttempt", "suspect")).to.deep.equal(["fresh", "lastAttempt", "suspect"]);
    expect(take("suspect", "suspect", "suspect", "fresh")).to.deep.equal(["suspect", "suspect", "fresh"]);
  });

  it("does not claim a loner along with another job, and then claims nothing for 30 s", () => {
    const { runs, take } = startWorker();
    expect(take("fresh", "loner")).to.deep.equal(["fresh"]);
    runs.add("fresh");
    clock.nowMs += 30_000;
    expect(take("loner", "fresh")).to.deep.equal([]);
  });

  it("claims a loner only when no worker of the process has a claim or a running handler", () => {
    const epochs = new Set<Isolation>();
    const [worker, other] = [startWorker(epochs), startWorker(epochs)];
    other.take("fresh");
    expect(worker.take("loner")).to.deep.equal([]);
    other.claimed.clear();
    other.runs.add("a handler whose job was removed");
    expect(worker.take("loner")).to.deep.equal([]);
    other.runs.clear();
    expect(worker.take("loner")).to.deep.equal(["loner"]);
  });

  it("holds up the other workers of the process only until the loner has ended", () => {
    const epochs = new Set<Isolation>();
    const [worker, other] = [startWorker(epochs), startWorker(epochs)];
    worker.take("loner");
    expect(other.take("fresh")).to.deep.equal([]);
    worker.claimed.clear();
    expect(other.take("fresh")).to.deep.equal(["fresh"]);
  });

  it("lets a job on its last attempt join a loner only after five minutes", () => {
    const { take } = startWorker();
    take("loner");
    clock.nowMs = 30_000;
    expect(take("fresh")).to.deep.equal([]);
    clock.nowMs = 300_000;
    expect(take("lastAttempt", "fresh")).to.deep.equal(["fresh"]);
    clock.nowMs += 1;
    expect(take("lastAttempt")).to.deep.equal(["lastAttempt"]);
  });

  it("takes the jobs in order while it waits for a loner, even after it has counted that one", () => {
    const worker = startWorker();
    // The worker claims the fresh job, and begins to wait for the loner.
    worker.take("fresh", "loner");
    expect(worker.choseAtRandom()).to.equal(true);

    // The fresh job ends, so the loner may run.
    worker.claimed.clear();
    expect(worker.count("loner")).to.equal(1);
    worker.take("loner");
    expect(worker.choseAtRandom()).to.equal(false);
  });

  it("stops waiting when a count finds the loner gone", () => {
    const worker = startWorker();
    worker.take("fresh", "loner");
    expect(worker.count(), "no job is due").to.equal(0);
    worker.take("fresh");
    expect(worker.choseAtRandom()).to.equal(true);
  });
});

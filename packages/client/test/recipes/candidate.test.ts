// `takeTurn` and `tryTurn` enter the line behind a lock or an election with a key on a lease, and succeed at its head.
import { codeOf } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import type { ErrorCode } from "@raftkv/protocol";
import { expect } from "chai";
import type { RequestOptions } from "../../dist/options/options.js";
import { takeTurn, tryTurn } from "../../dist/recipes/candidate.js";
import { holdTimers, settle, track } from "../support/held-timers.js";

const REVISION = 7;

// The candidate is granted a lease, enters the line, and reads who is ahead. It attaches to its lease again if that may
// have run out, and in the end stops renewing it or revokes it.
type Step = "grant" | "attach" | "enter" | "read" | "stop" | "revoke";

/** Returns a line with these keys ahead of the candidate. `steps` records what it does with its lease and the line. */
async function setUp(keysAhead: readonly string[] = []) {
  const timers = await holdTimers();
  const steps: Step[] = [];
  const watchedFrom: number[] = [];
  const interruptions = new Map<Step, () => void>();
  function perform(step: Step): void {
    steps.push(step);
    const interrupt = interruptions.get(step);
    interruptions.delete(step);
    interrupt?.();
  }
  const answering = (step: Step, answer: () => unknown) => async () => {
    perform(step);
    return answer();
  };
  const lease = {
    id: 1,
    remainingMs: 10_000,
    signal: new AbortController().signal,
    stop: () => perform("stop"),
    revoke: async () => perform("revoke"),
  };
  const commit = answering("enter", () => ({ revision: REVISION, succeeded: true, results: [] }));
  const client = {
    lease: answering("grant", () => lease),
    attachLease: answering("attach", () => Object.assign(lease, { remainingMs: 10_000 })),
    txn: () => ({ if: () => ({ then: () => ({ else: () => ({ commit }) }) }) }),
    async *watch(_key: string, { fromRevision }: { fromRevision: number }) {
      watchedFrom.push(fromRevision);
      yield await new Promise(() => {});
    },
  };
  const entries = answering("read", () => {
    const keys = steps.includes("enter") ? [...keysAhead, "own"] : keysAhead;
    return { revision: REVISION, entries: keys.map((key) => ({ key })) };
  });
  const candidacy = { queue: { keyOf: () => "own", entries }, value: "" };
  return {
    interruptions,
    lease,
    steps,
    timers,
    watchedFrom,
    failNext: (step: Step, code: ErrorCode) =>
      interruptions.set(step, () => {
        throw new RaftKvError(code, code);
      }),
    wait: (options: RequestOptions = {}) => takeTurn(client as never, candidacy as never, options),
    tryNow: () => tryTurn(client as never, candidacy as never, {}),
  };
}

describe("takeTurn and tryTurn", () => {
  it("watch the predecessor from the revision after the read", async () => {
    const { wait, watchedFrom } = await setUp(["holder"]);
    const turn = track(wait());
    await settle();
    expect(turn.state).to.equal("pending");
    expect(watchedFrom).to.deep.equal([REVISION + 1]);
  });

  it("keep renewing the lease through an outage", async () => {
    const { failNext, steps, timers, wait } = await setUp();
    failNext("read", "UNAVAILABLE");
    const turn = track(wait());
    await settle();
    await timers.fire();
    expect(turn.state).to.equal("resolved");
    expect(steps).to.deep.equal(["grant", "enter", "read", "enter", "read"]);
  });

  it("take a new lease only if the cluster says that the old one is gone", async () => {
    async function grantsAfter(answerToAttach: ErrorCode): Promise<number> {
      const { failNext, lease, steps, timers, wait } = await setUp();
      failNext("read", "UNAVAILABLE");
      track(wait());
      await settle();
      // The lease runs out during the backoff, so the next try first asks the cluster whether it still exists.
      lease.remainingMs = 0;
      failNext("attach", answerToAttach);
      await timers.fire();
      return steps.filter((step) => step === "grant").length;
    }
    expect(await grantsAfter("UNAVAILABLE")).to.equal(1);
    expect(await grantsAfter("LEASE_NOT_FOUND")).to.equal(2);
  });

  it("do not succeed at the head of the line if the lease has run out meanwhile", async () => {
    const { lease, tryNow } = await setUp();
    lease.remainingMs = 0;
    expect(await codeOf(tryNow())).to.equal("LEASE_NOT_FOUND");
  });

  it("do not repeat a revocation that the cluster has refused for good", async () => {
    const { failNext, steps, timers, wait } = await setUp();
    failNext("read", "PERMISSION_DENIED");
    failNext("revoke", "PERMISSION_DENIED");
    const turn = track(wait());
    await settle();
    await timers.fire();
    expect(turn.state).to.equal("PERMISSION_DENIED");
    expect(steps).to.deep.equal(["grant", "enter", "read", "revoke"]);
  });

  it("fail with the caller's reason, and not with the error of the interrupted write", async () => {
    const { interruptions, wait } = await setUp();
    const caller = new AbortController();
    interruptions.set("enter", () => {
      caller.abort(new RaftKvError("CLOSED", "the caller has given up"));
      throw new RaftKvError("OUTCOME_UNKNOWN", "the call was aborted");
    });
    expect(await codeOf(wait({ signal: caller.signal }))).to.equal("CLOSED");
  });
});

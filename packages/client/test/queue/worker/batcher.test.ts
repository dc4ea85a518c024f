import { standIn } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { setImmediate } from "@raftkv/base/timers";
import { expect } from "chai";
import { Batcher } from "../../../dist/queue/worker/batcher.js";

// `Batcher` commits a queue worker's operations ("steps") in as few transactions as possible. Each transaction checks
// that the key of the worker's "epoch", its time under one lease, still exists. Steps are named by letters, so a `sent`
// of ["ab", "c"] means two transactions. `succeeds` plays the cluster's answer to each.

const PUT = { kind: "put" };
const DELETE = { kind: "delete" };
const GET = { kind: "get" };
const step = (name: string, fields = {}, op: object = PUT) =>
  ({ operation: { name, op }, ...fields }) as never;

/** Commits steps in one turn, at most five operations to a transaction. Each step's result is its name. */
async function commitAll(steps: never[], succeeds = (_names: string[]) => true) {
  const sent: string[] = [];
  const epoch = new AbortController();
  const then = (...operations: { name: string }[]) => ({
    async commit() {
      const results = operations.map(({ name }) => name);
      sent.push(results.join(""));
      return { results, succeeded: succeeds(results) };
    },
  });
  const context = {
    limits: () => ({ operationsInTxn: 5 }),
    client: { txn: () => ({ if: () => ({ then }) }) },
  };
  const batcher = new Batcher(standIn(context), {
    key: "claimer",
    signal: epoch.signal,
    report() {},
    abandon: (reason) => epoch.abort(reason),
  });
  return {
    sent,
    results: await Promise.all(
      steps.map((one) => batcher.commit(one).catch(({ code }: RaftKvError) => code)),
    ),
  };
}

describe("Batcher", () => {
  it("fills transactions to the limit, counting its own compare and all nested parts", async () => {
    // This step counts as four operations, so with the batcher's compare it fills a transaction.
    const nested = { kind: "txn", compares: [{}], then: [PUT], else: [PUT] };
    expect(
      (await commitAll([step("a", {}, nested), ..."bcdef".split("").map((name) => step(name))])).sent,
    ).to.deep.equal(["a", "bcde", "f"]);
  });

  it("keeps a step apart from an earlier one that writes its key", async () => {
    const [reads, writes] = [false, true].map((isWritten) => ({ keys: new Map([["k", isWritten]]) }));
    expect(
      (await commitAll([step("a", reads), step("b", writes), step("c", reads), step("d")])).sent,
    ).to.deep.equal(["abd", "c"]);
  });

  it("rejects only the step that the cluster refuses", async () => {
    const { results } = await commitAll([step("a"), step("b"), step("c")], (names) => {
      if (names.includes("b")) throw new RaftKvError("TOO_LARGE", "");
      return true;
    });
    expect(results).to.deep.equal(["a", "TOO_LARGE", "c"]);
  });

  it("ends the epoch when its key is gone (C15)", async () => {
    expect(await commitAll([step("a"), step("b")], () => false)).to.deep.equal({
      sent: ["ab"],
      results: ["LEASE_NOT_FOUND", "LEASE_NOT_FOUND"],
    });
  });

  it("tells a step whether it may have been applied, and does not resend a needless one", async () => {
    for (const code of ["UNAVAILABLE", "OUTCOME_UNKNOWN"] as const) {
      const told: boolean[] = [];
      const isNeedless = (mayHaveBeenApplied: boolean) => {
        told.push(mayHaveBeenApplied);
        return true;
      };
      expect(
        await commitAll([step("a", { isNeedless })], () => {
          throw new RaftKvError(code, "");
        }),
      ).to.deep.equal({ sent: ["a"], results: [code] });
      expect(told).to.deep.equal([code === "OUTCOME_UNKNOWN"]);
    }
  });

  /** Fails the first transaction with this code, and returns the later ones. Their order is random. */
  async function retriesAfter(code: RaftKvError["code"], steps: never[]): Promise<string[]> {
    const errors = [new RaftKvError(code, "")];
    const { sent } = await commitAll(steps, () => {
      const error = errors.shift();
      if (error !== undefined) throw error;
      return true;
    });
    return sent.slice(1);
  }

  it("retries a batch as a whole after an outage", async () => {
    expect(await retriesAfter("UNAVAILABLE", [step("a"), step("b", {}, DELETE)])).to.deep.equal(["ab"]);
  });

  it("retries the steps that store something apart from the others if the disk is full", async () => {
    const nested = (branches: object) => ({ kind: "txn", compares: [], then: [], else: [], ...branches });
    for (const { op, retries } of [
      { op: PUT, retries: ["a", "b"] },
      { op: nested({ then: [DELETE, PUT] }), retries: ["a", "b"] },
      { op: nested({ else: [GET, PUT] }), retries: ["a", "b"] },
      { op: nested({ then: [DELETE], else: [GET] }), retries: ["ab"] },
    ]) {
      const steps = [step("a", {}, op), step("b", {}, DELETE)];
      expect(await retriesAfter("NO_SPACE", steps)).to.have.members(retries);
    }
  });

  it("pauses before a retry", async () => {
    // The outage ends in the next turn of the event loop, or else after 100 tries.
    let failuresLeft = 100;
    const { sent } = await commitAll([step("a")], () => {
      setImmediate(() => (failuresLeft = 0));
      failuresLeft -= 1;
      if (failuresLeft > 0) throw new RaftKvError("UNAVAILABLE", "");
      return true;
    });
    expect(sent.length).to.be.below(100);
  });
});

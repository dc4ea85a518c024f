import { mock } from "node:test";
import { stoppedClock } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/protocol/timers";
import { expect } from "chai";
import { WorkerEpoch } from "../../../dist/queue/worker/worker-epoch.js";
import { Claims } from "../../../dist/queue/claims.js";

// A `WorkerEpoch` is the work that a queue's worker does under one lease. To "drain" is to wind that work down.
// Aborting `loss` simulates the loss of the lease. `acts` records what the epoch does, and the messages of the errors
// that it reports.
describe("WorkerEpoch", () => {
  stoppedClock();
  let loss: AbortController;
  beforeEach(() => {
    loss = new AbortController();
  });
  afterEach(() => {
    loss.abort(new Error("the test is over"));
    mock.reset();
  });

  /** Begins an epoch with one running job. Its reads of the queue fail with `errors`, and then get no answer. */
  function begin(...errors: RaftKvError["code"][]) {
    const acts: string[] = [];
    mock.method(Claims, "read", () => {
      acts.push("read");
      const code = errors.shift();
      return code === undefined ? new Promise(() => {}) : Promise.reject(new RaftKvError(code, code));
    });
    const config = {
      context: { layout: { claimer: "claimer/" }, epochs: new Set() },
      rate: null,
      concurrency: 1,
      report: (error: Error) => acts.push(error.message),
    };
    const lease = { ttlMs: 60_000, signal: loss.signal, stop: () => acts.push("stop renewing") };
    const runs = new Set([{ abort: () => acts.push("abort job") }]);
    return { acts, epoch: new WorkerEpoch(config as never, "own", lease as never, { runs } as never), runs };
  }

  async function settle() {
    for (let turn = 0; turn < 4; turn += 1) await nextTurn();
  }

  it("aborts its jobs and reads nothing if its lease is lost already", async () => {
    loss.abort(new Error("lost"));
    const { acts } = begin();
    await settle();
    expect(acts).to.deep.equal(["stop renewing", "abort job", "lost"]);
  });

  it("reads again at once after a compaction, but waits after a failure", async () => {
    const { acts } = begin("COMPACTED", "PERMISSION_DENIED");
    await settle();
    expect(acts).to.deep.equal(["read", "read", "PERMISSION_DENIED"]);
  });

  it("is drained only after its last job has ended", async () => {
    const { acts, epoch, runs } = begin();
    for (const isOutOfGrace of [false, true]) {
      epoch.drain({ isOutOfGrace });
      await settle();
    }
    expect(epoch.isDrained).to.equal(false);
    runs.clear();
    epoch.wake();
    await epoch.ended;
    loss.abort(new Error("revoked"));
    expect([epoch.isDrained, acts]).to.deep.equal([true, ["read"]]);
  });

  it("keeps draining through an outage", async () => {
    const { acts, epoch } = begin("UNAVAILABLE");
    epoch.drain({ isOutOfGrace: false });
    await settle();
    expect(acts).to.deep.equal(["read", "UNAVAILABLE"]);
  });

  it("gives up draining if it may not read the queue", async () => {
    const { acts, epoch } = begin("PERMISSION_DENIED");
    epoch.drain({ isOutOfGrace: false });
    await settle();
    expect(acts).to.deep.equal(["read", "stop renewing", "abort job", "PERMISSION_DENIED"]);
  });
});

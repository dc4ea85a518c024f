import { put } from "@raftkv/client";
import type { Appender, RaftKvError } from "@raftkv/client";
import { clock, until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import type { FakeState } from "./support/fake-state.js";
import { holdBack } from "./support/held-requests.js";
import { failure, withFakeNodes } from "./support/help.js";

const NO_SUCH_LEASE = 999;

/** Appends one batch, and returns `done` or the error code. */
function outcomeOf(appender: Appender, value: string): Promise<string> {
  return appender.append([put("k", value)]).then(
    () => "done",
    (error: RaftKvError) => error.code,
  );
}

/** Returns the values of all puts that the cluster has applied, in order. */
function written({ history }: FakeState): string[] {
  return history.map((event) => (event.kind === "put" ? Buffer.from(event.value).toString() : ""));
}

describe("Appender, when a batch is refused (F3)", () => {
  withFakeNodes();

  for (const [before, behind] of [
    [0, 1],
    [0, 3],
    [2, 2],
  ] as const) {
    it(`does not apply later batches that are resent (${before} batches before it, ${behind} after it)`, async () => {
      const cluster = await fakeCluster();
      const appender = (await cluster.connect()).appender({ pipelineSize: 8 });
      const batches = holdBack(cluster, Op.txn);
      const earlier = Array.from({ length: before }, () => outcomeOf(appender, "before"));
      const refused = failure(appender.append([put("k", "", { lease: NO_SUCH_LEASE })]), "LEASE_NOT_FOUND");
      const later = Array.from({ length: behind }, () => outcomeOf(appender, "behind"));
      await batches.arrived(before + 1 + behind);
      batches.serve(before + 1);
      await refused;
      // The later batches are lost with the connection, so the client sends them again.
      batches.stop();
      cluster.leader.cut();
      expect(await Promise.all(earlier)).to.deep.equal(Array(before).fill("done"));
      expect(await Promise.all(later)).to.deep.equal(Array(behind).fill("CLOSED"));
      expect(written(cluster.state)).to.deep.equal(Array(before).fill("before"));
    });
  }
});

describe("Appender, when its first batch ends with OUTCOME_UNKNOWN (C1, F3)", () => {
  withFakeNodes();

  /**
   * Appends the batches "1" to "4" while the leader holds back all transactions. On return, batch 1 has timed out,
   * batches 2 and 3 have reached the leader, and batch 4 was never sent, because the pipeline was full.
   */
  async function firstTimedOut() {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    await client.put("k", "0");
    const batches = holdBack(cluster, Op.txn);
    const appender = client.appender({ pipelineSize: 3, batchTimeoutMs: 1_000 });
    const outcomes = [outcomeOf(appender, "1")];
    await batches.arrived(1);
    // All batches of an appender have the same timeout. Moving the clock ahead gives these three a later deadline.
    clock.nowMs += 600_000;
    outcomes.push(...["2", "3", "4"].map((value) => outcomeOf(appender, value)));
    clock.nowMs -= 600_000;
    await batches.arrived(3);
    expect(await outcomes[0]).to.equal("OUTCOME_UNKNOWN");
    return { cluster, appender, batches, outcomes };
  }

  it("completes the sent batches if the first is applied late, and fails the unsent ones with CLOSED", async () => {
    const { cluster, appender, batches, outcomes } = await firstTimedOut();
    batches.serve(3);
    expect(await Promise.all(outcomes)).to.deep.equal(["OUTCOME_UNKNOWN", "done", "done", "CLOSED"]);
    expect(await outcomeOf(appender, "5")).to.equal("CLOSED");
    await failure(appender.flush(), "OUTCOME_UNKNOWN");
    expect(written(cluster.state)).to.deep.equal(["0", "1", "2", "3"]);
  });

  it("fails the later batches with CLOSED, unapplied, if the first never reaches the cluster", async () => {
    const { cluster, batches, outcomes } = await firstTimedOut();
    batches.drop(1);
    batches.serve(2);
    expect(await Promise.all(outcomes)).to.deep.equal(["OUTCOME_UNKNOWN", "CLOSED", "CLOSED", "CLOSED"]);
    expect(written(cluster.state)).to.deep.equal(["0"]);
  });

  it("fails the sent batches with OUTCOME_UNKNOWN too if their connection breaks", async () => {
    const { cluster, batches, outcomes } = await firstTimedOut();
    batches.stop();
    cluster.leader.cut();
    const unknown = Array<string>(3).fill("OUTCOME_UNKNOWN");
    expect(await Promise.all(outcomes)).to.deep.equal([...unknown, "CLOSED"]);
    expect(written(cluster.state)).to.deep.equal(["0"]);
  });
});

describe("Appender, with a full pipeline", () => {
  withFakeNodes();

  it("keeps the waiting batches in order when one of them is aborted", async () => {
    const cluster = await fakeCluster();
    const appender = (await cluster.connect()).appender({ pipelineSize: 1 });
    const batches = holdBack(cluster, Op.txn);
    const impatient = new AbortController();
    void outcomeOf(appender, "1");
    void outcomeOf(appender, "2");
    const givenUp = appender.append([put("k", "3")], () => {}, { signal: impatient.signal });
    void outcomeOf(appender, "4");
    await batches.arrived(1);
    impatient.abort("enough");
    expect(await givenUp.catch((reason: unknown) => reason)).to.equal("enough");
    batches.stop();
    batches.serve(1);
    await until("the others are carried out", () => cluster.state.revision === 3);
    expect(written(cluster.state)).to.deep.equal(["1", "2", "4"]);
  });
});

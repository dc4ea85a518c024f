import { until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import type { TxnRequest, WireReply } from "@raftkv/protocol";
import { put } from "@raftkv/client";
import { setTimeout } from "@raftkv/base/timers";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import type { FakeCluster } from "./support/fake-cluster.js";
import { refusal } from "./support/fake-node.js";
import type { FakeState } from "./support/fake-state.js";
import { failure, surfacing, withFakeNodes } from "./support/help.js";

const isTxn = (request: { readonly op: number }): request is TxnRequest => request.op === Op.txn;

/** Makes the leader apply transactions but withhold their replies. `held` counts these, and `release` sends them. */
function withholdReplies({ state, leader }: FakeCluster): { held: () => number; release: () => void } {
  const serve = state.script();
  const withheld: (() => void)[] = [];
  leader.script = (request, node, origin) => {
    const reply = serve(request, node, origin);
    if (!isTxn(request) || reply === null) return reply;
    withheld.push(() => node.sendReplies([reply]));
    return null;
  };
  return {
    held: () => withheld.length,
    release() {
      for (const send of withheld.splice(0)) send();
    },
  };
}

/** Makes the leader answer its `nth` transaction, counted from 1, with `refuse`. It serves all other requests. */
function refuseNthTxn(
  { state, leader }: FakeCluster,
  nth: number,
  refuse: (request: TxnRequest) => WireReply,
): void {
  const serve = state.script();
  let txns = 0;
  leader.script = (request, node, origin) => {
    if (!isTxn(request)) return serve(request, node, origin);
    txns += 1;
    return txns === nth ? refuse(request) : serve(request, node, origin);
  };
}

/** Returns the values that the cluster has put under `key`, oldest first. */
function valuesOf(state: FakeState, key: string): string[] {
  return state.history
    .filter((event) => Buffer.from(event.key).toString() === key)
    .map((event) => (event.kind === "put" ? Buffer.from(event.value).toString() : ""));
}

/** Returns the error code of each append, or "done" for one that succeeds. */
async function outcomesOf(appends: Promise<unknown>[]): Promise<string[]> {
  const settled = await Promise.allSettled(appends);
  return settled.map((one) => (one.status === "fulfilled" ? "done" : (one.reason as { code: string }).code));
}

describe("Appender", () => {
  withFakeNodes();

  it("applies batches in order, each at one revision, and runs their callbacks in that order (C3)", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender({ pipelineSize: 8 });
    const reported: number[] = [];
    for (let i = 0; i < 50; i += 1) {
      await appender.append([put("a", String(i)), put(`b${i}`, "x")], (result, error) => {
        expect(error).to.equal(null);
        reported.push(result!.revision);
      });
    }
    await appender.flush();
    expect(reported).to.deep.equal(Array.from({ length: 50 }, (_, i) => i + 1));
    expect(valuesOf(state, "a")).to.have.length(50);
    await appender.close();
  });

  it("names the previous batch as each batch's predecessor", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender({ pipelineSize: 4 });
    await Promise.all(Array.from({ length: 6 }, () => appender.append([put("a", "1")])));
    const batches = leader.requests.filter(isTxn);
    expect(batches[0]?.predecessor).to.equal(0);
    for (let i = 1; i < batches.length; i += 1) {
      expect(batches[i]?.predecessor).to.equal(batches[i - 1]?.requestId);
    }
  });

  for (const { given, size } of [
    { given: undefined, size: 2 },
    { given: 0, size: 1 },
    { given: -5, size: 1 },
    { given: 1, size: 1 },
    { given: 3.9, size: 3 },
    { given: 16, size: 16 },
    { given: 99, size: 16 },
    { given: Number.NaN, size: 1 },
  ]) {
    it(`keeps ${size} batches in flight with pipelineSize ${given}`, async () => {
      const cluster = await fakeCluster();
      const client = await cluster.connect();
      const appender = client.appender(given === undefined ? {} : { pipelineSize: given });
      expect(appender.pipelineSize).to.equal(size);
      const hold = withholdReplies(cluster);
      const appended = Array.from({ length: size + 3 }, () => appender.append([put("a", "1")]));
      await until("the pipeline is full", () => hold.held() === size);
      await client.get("k"); // Any further batch would arrive during this round trip.
      expect(hold.held()).to.equal(size);
      let unanswered = appended.length;
      while (unanswered > 0) {
        unanswered -= hold.held();
        hold.release();
        await client.get("k"); // The next batches arrive during this round trip.
      }
      await Promise.all(appended);
    });
  }

  it("awaits any thenable that a callback returns before it runs the next callback (C3)", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender();
    const reported: string[] = [];
    const work = {
      then: (resolve: () => void): void => {
        setTimeout(() => {
          reported.push("a");
          resolve();
        }, 20);
      },
    };
    await appender.append([put("a", "1")], () => work);
    await appender.append([put("b", "1")], () => reported.push("b"));
    await appender.flush();
    expect(reported).to.deep.equal(["a", "b"]);
  });

  it("fails every append with CLOSED if it was closed before the first one", async () => {
    const { connect } = await fakeCluster();
    const appender = (await connect()).appender();
    await appender.close();
    await failure(appender.append([put("a", "1")]), "CLOSED");
    let called = false;
    const withCallback = appender.append([put("a", "1")], () => {
      called = true;
    });
    await failure(withCallback, "CLOSED");
    expect(called).to.equal(false);
    await appender.flush();
    await appender.close();
  });

  it("waits in close() for the replies and callbacks of the batches in flight (C4)", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const appender = client.appender();
    const hold = withholdReplies(cluster);
    const reported: string[] = [];
    for (const name of ["a", "b"]) {
      await appender.append([put(name, "1")], async () => {
        await new Promise((resolve) => setImmediate(resolve));
        reported.push(name);
      });
    }
    await until("both are under way", () => hold.held() === 2);
    const closing = appender.close().then(() => reported.push("closed"));
    await failure(appender.append([put("c", "1")]), "CLOSED");
    hold.release();
    await closing;
    expect(reported).to.deep.equal(["a", "b", "closed"]);
  });

  it("fails appends that wait for room with CLOSED on close(), without sending them", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const appender = client.appender({ pipelineSize: 1 });
    const hold = withholdReplies(cluster);
    const first = appender.append([put("a", "1")]);
    await until("it is under way", () => hold.held() === 1);
    const plain = appender.append([put("b", "1")]);
    const withCallback = appender.append([put("c", "1")], () => {});
    const closing = appender.close();
    await Promise.all([failure(plain, "CLOSED"), failure(withCallback, "CLOSED")]);
    hold.release();
    await first;
    await closing;
    expect(cluster.state.revision).to.equal(1);
  });

  it("ends flush() and close() at their timeout or abort, while the batches continue (C4)", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const hold = withholdReplies(cluster);
    const appender = client.appender();
    const appended = appender.append([put("a", "1")]);
    await until("it is under way", () => hold.held() === 1);
    await failure(appender.flush({ timeoutMs: 20 }), "TIMEOUT");
    const controller = new AbortController();
    const reason = new Error("enough");
    const flushing = appender.flush({ signal: controller.signal }).catch((error: unknown) => error);
    controller.abort(reason);
    expect(await flushing).to.equal(reason);
    await failure(appender.close({ timeoutMs: 20 }), "TIMEOUT");
    await failure(appender.append([put("b", "1")]), "CLOSED");
    hold.release();
    expect(await appended).to.include({ revision: 1 });
    await appender.close();
  });

  it("lets a callback await flush() and close() without waiting for itself", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender({ pipelineSize: 3 });
    const reported: string[] = [];
    await appender.append([put("a", "1")], async () => {
      await appender.flush();
      reported.push("flushed");
      await appender.close();
      reported.push("closed");
    });
    await appender.append([put("b", "1")], () => reported.push("b"));
    await until("all was reported", () => reported.length === 3);
    expect(reported).to.deep.equal(["flushed", "closed", "b"]);
    await failure(appender.append([put("c", "1")]), "CLOSED");
  });

  it("does not make flush() in a callback wait for appends that are blocked by that callback (C3)", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender({ pipelineSize: 1 });
    const reported: string[] = [];
    const first = appender.append([put("a", "1")], async () => {
      await appender.flush();
      reported.push("a");
    });
    const others = ["b", "c", "d"].map((name) =>
      appender.append([put(name, "1")], () => reported.push(name)),
    );
    await Promise.all([first, ...others]);
    await appender.flush();
    expect(reported).to.deep.equal(["a", "b", "c", "d"]);
  });

  it("does not deadlock when a callback appends to a full pipeline (C3)", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const appender = client.appender({ pipelineSize: 1 });
    const reported: string[] = [];
    const first = appender.append([put("a", "1")], async () => {
      await appender.append([put("inner 1", "1")], () => reported.push("inner 1"));
      await appender.append([put("inner 2", "1")], () => reported.push("inner 2"));
      reported.push("a");
    });
    const others = ["b", "c", "d"].map((name) =>
      appender.append([put(name, "1")], () => reported.push(name)),
    );
    await first;
    await Promise.all(others);
    await appender.flush();
    expect(reported[0]).to.equal("a");
    expect(reported).to.have.members(["a", "b", "c", "d", "inner 1", "inner 2"]);
    expect(cluster.state.revision).to.equal(6);
  });

  it("resolves an append made in a callback before the inner batch's own callback runs (C3)", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const reported: string[] = [];
    const appender = client.appender({ defaultCallback: () => reported.push("inner") });
    await appender.append([put("a", "1")], async () => {
      const { revision } = await appender.append([put("b", "1")]);
      reported.push(`b at ${revision}`);
    });
    await appender.flush();
    expect(reported).to.deep.equal(["b at 2", "inner"]);
  });

  it("keeps the order of each caller when several share the pipeline", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender({ pipelineSize: 4 });
    const caller = async (name: string): Promise<void> => {
      for (let i = 0; i < 20; i += 1) await appender.append([put(name, String(i))], () => {});
    };
    await Promise.all(["a", "b", "c", "d", "e"].map(caller));
    await appender.flush();
    for (const name of ["a", "b", "c", "d", "e"])
      expect(valuesOf(state, name)).to.deep.equal(Array.from({ length: 20 }, (_, i) => String(i)));
  });

  it("fails an append that a slow callback blocks with TIMEOUT, unsent, and stays usable", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender({ pipelineSize: 1 });
    let wake = (): void => {};
    const asleep = new Promise<void>((resolve) => {
      wake = resolve;
    });
    await appender.append([put("a", "1")], () => asleep);
    await appender.append([put("b", "1")], () => {}); // its callback waits for that of a
    await until("both are done", () => state.revision === 2);
    const late = appender.append([put("c", "1")], () => {}, { timeoutMs: 30 });
    await failure(late, "TIMEOUT");
    wake();
    await appender.append([put("d", "1")]);
    expect(state.keys.has("c")).to.equal(false);
    expect(state.revision).to.equal(3);
  });

  it("raises a callback's error as an uncaught exception, and stays usable", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender();
    const surfaced = surfacing();
    await appender.append([put("a", "1")], () => {
      throw new Error("of the application");
    });
    expect(await surfaced).to.include({ message: "of the application" });
    await appender.append([put("b", "1")]);
  });

  it("calls defaultCallback only for batches without a callback of their own", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const reported: unknown[] = [];
    const appender = client.appender({ defaultCallback: (result) => reported.push(result?.revision) });
    expect(await appender.append([put("a", "1")])).to.include({ revision: 1 });
    await appender.append([put("a", "2")], () => reported.push("own"));
    await appender.flush();
    expect(reported).to.deep.equal([1, "own"]);
  });

  it("survives lost connections and leader changes without loss, repetition or reordering", async () => {
    const cluster = await fakeCluster(3);
    const { state, nodes } = cluster;
    const client = await cluster.connect();
    const appender = client.appender({ pipelineSize: 8 });
    const revisions: number[] = [];
    const electNode = (at: number): void => state.lead(nodes[at]!, ...nodes.toSpliced(at, 1));
    for (let i = 0; i < 200; i += 1) {
      await appender.append([put("k", String(i))], (result) => revisions.push(result!.revision));
      if ([20, 60, 100, 140, 180].includes(i)) state.leader!.cut();
      if (i === 60) electNode(1);
      if (i === 140) electNode(0);
    }
    await appender.flush();
    expect(revisions).to.deep.equal(Array.from({ length: 200 }, (_, i) => i + 1));
    expect(valuesOf(state, "k")).to.deep.equal(Array.from({ length: 200 }, (_, i) => String(i)));
  });

  it("keeps the order when the first batch is refused with OVERLOADED and retried", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    refuseNthTxn(cluster, 1, (request) => refusal(request, "OVERLOADED", { retryAfterMs: 20 }));
    const appender = client.appender({ pipelineSize: 4 });
    const results = await Promise.all(
      Array.from({ length: 8 }, (_, i) => appender.append([put("k", String(i))])),
    );
    expect(results.map(({ revision }) => revision)).to.deep.equal([1, 2, 3, 4, 5, 6, 7, 8]);
  });

  it("applies no later batch once one has failed (F3)", async () => {
    const cluster = await fakeCluster();
    const { state } = cluster;
    const client = await cluster.connect();
    refuseNthTxn(cluster, 3, (request) => refusal(request, "WRONG_ROUTE", { retryable: false }));
    const appender = client.appender({ pipelineSize: 4 });
    const codes = await outcomesOf(
      Array.from({ length: 10 }, (_, i) => appender.append([put("k", String(i))])),
    );
    expect(codes).to.deep.equal(["done", "done", "WRONG_ROUTE", ...Array<string>(7).fill("CLOSED")]);
    expect(state.revision).to.equal(2);
    const error = await failure(appender.append([put("k", "late")]), "CLOSED");
    expect(error.cause).to.include({ code: "WRONG_ROUTE" });
    await failure(appender.flush(), "WRONG_ROUTE");
    await client.put("k", "others go on");
    expect(state.revision).to.equal(3);
  });

  it("fails the batches in flight with SESSION_EXPIRED, and does not resend them in a new session", async () => {
    const cluster = await fakeCluster();
    const { state } = cluster;
    const client = await cluster.connect();
    const hold = withholdReplies(cluster);
    const appender = client.appender({ pipelineSize: 2 });
    const first = appender.append([put("k", "0")]);
    await until("it is under way", () => hold.held() === 1);
    hold.release();
    await first;

    // In its next term, the leader expires the session just before it serves a batch.
    state.lead(cluster.leader);
    const serve = state.script();
    cluster.leader.script = (request, node, origin) => {
      if (isTxn(request)) state.expireSessions();
      return serve(request, node, origin);
    };
    const codes = await outcomesOf([appender.append([put("k", "1")]), appender.append([put("k", "2")])]);
    expect(codes).to.deep.equal(["SESSION_EXPIRED", "SESSION_EXPIRED"]);
    expect(state.revision).to.equal(1);
  });

  it("continues in a new session if the old one expired while no batch was in flight", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender();
    await appender.append([put("k", "0")]);
    state.expireSessions();
    await client.put("k", "1"); // This write notices the expiry, and opens a new session.
    expect(await appender.append([put("k", "2")])).to.include({ revision: 3 });
  });

  it("uses a session even if the client has sessions: false", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect({ sessions: false });
    const appender = client.appender();
    await Promise.all([client.put("a", "1"), appender.append([put("b", "1")]), client.put("c", "1")]);
    for (const { session, requests } of leader.frames) {
      if (requests.some(({ op }) => op === Op.put)) expect(session).to.equal(null);
      if (requests.some(isTxn)) expect(session).not.to.equal(null);
    }
  });

  it("fails sent batches with OUTCOME_UNKNOWN and unsent ones with CLOSED when the client closes (C4)", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const hold = withholdReplies(cluster);
    const appender = client.appender({ pipelineSize: 2 });
    const reported: (string | undefined)[] = [];
    for (let i = 0; i < 2; i += 1) {
      await appender.append([put("k", "1")], (_, error) => reported.push(error?.code));
    }
    const waiting = failure(appender.append([put("k", "2")]), "CLOSED");
    await until("two are under way", () => hold.held() === 2);
    await client.close();
    await waiting;
    await appender.close();
    expect(reported).to.deep.equal(["OUTCOME_UNKNOWN", "OUTCOME_UNKNOWN"]);
  });

  it("refuses an empty or oversized batch, and stays usable", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender();
    await failure(appender.append([]), "INVALID_ARGUMENT");
    await failure(appender.append([put("k", "v".repeat(2_000_000))]), "TOO_LARGE");
    expect(await appender.append([put("k", "v")])).to.include({ revision: 1 });
  });
});

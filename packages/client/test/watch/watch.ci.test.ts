// These tests run the real client against fake nodes. The nodes share `state`, which holds the keys and the watches
// that are being served (`watchers`). `state.lead(node, ...others)` elects a node, and the others announce it.
// `node.notice(leader)` announces a leader, or null for none. `node.cut()` breaks the node's connections.
import type { Client, Watch, WatchEvent } from "@raftkv/client";
import { del, put } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { Op, encodeWatchProgress, watchReply } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import { FakeNode, refusal } from "../support/fake-node.js";
import { connected, deadAddress, failure, withFakeNodes } from "../support/help.js";

/** Collects events in the background. `ended` resolves with the watch's error, or with null. */
function collect(watch: Watch): { readonly events: WatchEvent[]; readonly ended: Promise<unknown> } {
  const events: WatchEvent[] = [];
  const run = async (): Promise<unknown> => {
    for await (const event of watch) events.push(event);
    return null;
  };
  return { events, ended: run().catch((error: unknown) => error) };
}

const revisionsOf = (events: readonly WatchEvent[]): number[] => events.map(({ revision }) => revision);
const oneTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1);
const watchRequestsAt = (node: FakeNode) => node.requests.filter(({ op }) => op === Op.watch);
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Waits until the watch has started, and returns the list to which its events are added. */
async function eventsOf(watch: Watch): Promise<WatchEvent[]> {
  await watch.started;
  return collect(watch).events;
}

/** Resolves once the client has received all that its node sent earlier, since a reply cannot overtake that. */
async function drain(client: Client): Promise<void> {
  await client.get("k");
}

/** Puts the keys "a" to "e" in one transaction, whose events take more than 200 bytes. */
async function putFiveKeys(client: Client): Promise<void> {
  const puts = ["a", "b", "c", "d", "e"].map((key) => put(key, "v".repeat(50)));
  await client
    .txn()
    .then(...puts)
    .commit();
}

describe("watch (F6)", () => {
  withFakeNodes();

  it("yields later puts and deletes in its range, with the previous values", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    await client.put("user/1", "before");
    const watch = client.watch({ prefix: "user/" }, { previous: true });
    expect(await watch.started).to.equal(1);
    const { events } = collect(watch);
    await client.put("user/1", "a");
    await client.put("other", "b");
    await client.delete("user/1");
    await until("both came", () => events.length === 2);
    const [changed, deleted] = events;
    expect(changed).to.include({ kind: "put", key: "user/1", revision: 2 });
    expect([changed?.kv?.text(), changed?.previous?.text()]).to.deep.equal(["a", "before"]);
    expect(deleted).to.include({ kind: "delete", key: "user/1", revision: 4, kv: null });
    expect(deleted?.previous?.text()).to.equal("a");
    expect(state.revision).to.equal(4);
  });

  it("starts at fromRevision, and leaves out puts with noPut", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    for (const value of ["1", "2", "3"]) await client.put("k", value);
    await client.delete("k");
    const all = collect(client.watch("k", { fromRevision: 2 }));
    const deletes = collect(client.watch(new TextEncoder().encode("k"), { fromRevision: 1, noPut: true }));
    await until("all came", () => all.events.length === 3 && deletes.events.length === 1);
    expect(revisionsOf(all.events)).to.deep.equal([2, 3, 4]);
    expect(deletes.events[0]?.key).to.deep.equal(new TextEncoder().encode("k"));
  });

  it("survives broken connections and changes of the leader: no gap, no repeat", async () => {
    const { state, nodes, connect } = await fakeCluster(3);
    const client = await connect();
    const events = await eventsOf(client.watch("k"));
    for (let i = 1; i <= 100; i += 1) {
      state.put("k", String(i));
      // The watch recovers between two faults, so that each fault hits a running watch.
      if (i % 10 === 5) await until("a node serves the watch", () => state.watchers.length > 0);
      if (i % 20 === 0) state.leader!.cut();
      if (i % 30 === 0) {
        const next = nodes[(i / 30) % 3]!;
        state.lead(next, ...nodes.filter((node) => node !== next));
      }
      await nextTurn();
    }
    await until("all came", () => events.length >= 100);
    expect(revisionsOf(events)).to.deep.equal(oneTo(100));
  });

  it("resumes on its key even if the caller has overwritten the key's buffer", async () => {
    const { state, leader, connect } = await fakeCluster();
    const client = await connect();
    const key = Buffer.from("a");
    const watch = client.watch(key);
    await watch.started;
    const { events, ended } = collect(watch);
    key.write("b");
    leader.cut();
    for (const name of ["b", "a"]) state.put(name, "1");
    await Promise.race([ended, until("the event has arrived", () => events.length > 0)]);
    expect(revisionsOf(events)).to.deep.equal([2]);
  });

  it("leaves a leader that is frozen as soon as the next one is known", async () => {
    const { state, nodes, leader, connect } = await fakeCluster(3);
    const client = await connect();
    const events = await eventsOf(client.watch("k"));
    const [, next, other] = nodes;
    await until("a second node is connected", () => next!.connected + other!.connected > 0);
    leader.freeze();
    state.lead(next!, other!);
    await until("the watch has moved", () => state.watchers.some(({ node }) => node !== leader));
    state.put("k", "1");
    await until("the event has arrived", () => events.length === 1);
  });

  it("moves to the leader when its node reports that it knows no leader", async () => {
    const { state, nodes, leader, connect } = await fakeCluster(2);
    const client = await connect();
    // This get finds the leader, so that the watch starts there.
    await client.get("k");
    const events = await eventsOf(client.watch("k"));
    const next = nodes[1]!;
    await until("a second node is connected", () => next.connected > 0);
    // The old leader announces its successor itself, which shows that it is alive, so the watch stays there.
    leader.notice(next.asLeader(2));
    const writing = client.put("other", "1");
    await until("the client writes to the successor", () => next.requests.length > 0);
    state.lead(next, leader);
    await writing;
    expect(state.watchers.map(({ node }) => node)).to.deep.equal([leader]);
    leader.notice(null);
    await until("the watch has moved", () => state.watchers.some(({ node }) => node === next));
    state.put("k", "1");
    await until("the event has arrived", () => events.length === 1);
  });

  it("moves to the leader even from the only configured endpoint when that knows no leader", async () => {
    const { state, nodes, connect } = await fakeCluster(2);
    const [leader, home] = nodes as [FakeNode, FakeNode];
    const client = await connect({ endpoints: [home.address] });
    const events = await eventsOf(client.watch("k"));
    expect(state.watchers.map(({ node }) => node)).to.deep.equal([home]);
    await client.put("other", "1");
    home.notice(null);
    await until("the watch has moved", () => state.watchers.some(({ node }) => node === leader));
    state.put("k", "1");
    await until("the event has arrived", () => events.length === 1);
  });

  it("yields a transaction as a whole although it spans several frames", async () => {
    const { state, connect } = await fakeCluster();
    state.eventBytes = 200;
    const client = await connect();
    const watch = client.watch({ prefix: "" });
    await watch.started;
    const pieces: number[][] = [];
    const run = async (): Promise<void> => {
      for await (const events of watch.transactions()) pieces.push(revisionsOf(events));
    };
    run().catch(() => {}); // it ends when the client closes
    await putFiveKeys(client);
    await client.txn().then(put("x", "1"), del("a")).commit();
    await until("both came", () => pieces.length === 2);
    expect(pieces).to.deep.equal([
      [1, 1, 1, 1, 1],
      [2, 2],
    ]);
  });

  it("yields a transaction whole and once if the connection breaks between its frames", async () => {
    const { state, leader, connect } = await fakeCluster();
    state.eventBytes = 200;
    const client = await connect();
    const events = await eventsOf(client.watch({ prefix: "" }));
    const [watcher] = state.watchers;
    let framesOffered = 0;
    state.watchers = [
      {
        ...watcher!,
        // The node sends only the first of the transaction's frames.
        send: (frame) => {
          framesOffered += 1;
          if (framesOffered === 1) watcher!.send(frame);
        },
      },
    ];
    await putFiveKeys(client);
    await drain(client);
    expect(events.length).to.equal(0);
    leader.cut();
    await until("the event has arrived", () => events.length > 0);
    expect(events.map(({ key }) => key)).to.deep.equal(["a", "b", "c", "d", "e"]);
  });

  it("resumes after the last progress notification, so that compaction does not end an idle watch", async () => {
    const { state, leader, connect } = await fakeCluster();
    const client = await connect();
    const watch = client.watch("quiet");
    await watch.started;
    const { events } = collect(watch);
    for (let i = 0; i < 10; i += 1) state.put("busy", String(i));
    const [watcher] = state.watchers;
    expect(watcher?.request.progress).to.equal(true);
    watcher?.send(encodeWatchProgress(watcher.request.watchId, 10));
    await until("the progress has arrived", () => watch.nextRevision === 11);
    state.compact(10);
    state.watchers = [];
    leader.cut();
    await until("a node serves the watch again", () => state.watchers.length === 1);
    state.put("quiet", "1");
    await until("the event has arrived", () => events.length === 1);
    expect(watchRequestsAt(leader).at(-1)).to.include({ fromRevision: 11 });
  });

  it("ends with COMPACTED and the floor if fromRevision has been compacted", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    for (let i = 0; i < 10; i += 1) state.put("k", String(i));
    state.compact(7);
    const watch = client.watch("k", { fromRevision: 5 });
    const { ended } = collect(watch);
    expect(await ended).to.include({ code: "COMPACTED", floor: 7 });
  });

  it("pauses at maxQueuedBytes for a slow consumer, and misses no event", async () => {
    const { state, leader, connect } = await fakeCluster();
    const client = await connect();
    const watch = client.watch("k", { maxQueuedBytes: 2_000 });
    await watch.started;
    for (let i = 1; i <= 100; i += 1) {
      state.put("k", "v".repeat(100));
      await nextTurn();
    }
    await until("the node was asked to hold on", () =>
      leader.requests.some(({ op }) => op === Op.watchCancel),
    );
    expect(watch.nextRevision, "nothing was consumed").to.equal(1);
    await watch[Symbol.asyncIterator]().next();
    await drain(client);
    expect(watchRequestsAt(leader), "one event makes no room").to.have.length(1);
    const { events } = collect(watch);
    await until("all came", () => events.length === 99);
    expect(revisionsOf(events)).to.deep.equal(oneTo(100).slice(1));
    const [, resumed] = watchRequestsAt(leader);
    expect(resumed).to.have.property("fromRevision").that.is.below(50);
  });

  it("is cancelled at the node by a break from the loop, by close() and by its signal", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const abort = new AbortController();
    const left = client.watch("k");
    const closed = client.watch("k");
    const aborted = client.watch("k", { signal: abort.signal });
    await Promise.all([left.started, closed.started, aborted.started]);
    const endOfClosed = collect(closed).ended;
    const endOfAborted = collect(aborted).ended;
    state.put("k", "1");
    for await (const event of left) {
      expect(event.revision).to.equal(1);
      break;
    }
    closed.close();
    abort.abort(new Error("enough"));
    expect(await endOfClosed).to.equal(null);
    expect(await endOfAborted).to.include({ message: "enough" });
    await until("the node serves none", () => state.watchers.length === 0);
  });

  it("reports as nextRevision the first revision that it has not yielded completely", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    // Revision 1 has one event, revision 2 has three, and revision 3 has one.
    state.put("a", "1");
    await client.txn().then(put("a", "2"), put("b", "2"), put("c", "2")).commit();
    state.put("a", "3");
    const watchAll = (): Watch => client.watch({ prefix: "" }, { fromRevision: 1 });
    const withAllEventsQueued = async (): Promise<Watch> => {
      const watch = watchAll();
      await watch.started;
      await drain(client);
      return watch;
    };
    const nextRevisionAfter = async ({ events }: { events: number }): Promise<number> => {
      const watch = await withAllEventsQueued();
      let yielded = 0;
      for await (const _event of watch) {
        yielded += 1;
        if (yielded === events) break;
      }
      return watch.nextRevision;
    };
    expect(await nextRevisionAfter({ events: 1 })).to.equal(2);
    expect(await nextRevisionAfter({ events: 1 + 1 })).to.equal(2);
    expect(await nextRevisionAfter({ events: 1 + 3 })).to.equal(3);
    expect(await nextRevisionAfter({ events: 1 + 3 + 1 })).to.equal(4);

    const byTransaction = watchAll();
    for await (const events of byTransaction.transactions()) if (events.length === 3) break;
    expect(byTransaction.nextRevision).to.equal(3);

    const unread = await withAllEventsQueued();
    unread.close();
    expect(unread.nextRevision).to.equal(1);
  });

  it("yields every transaction once when restarted from nextRevision, also after a pause", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    const value = "v".repeat(100);
    for (let i = 0; i < 20; i += 1) await client.txn().then(put("a", value), put("b", value)).commit();
    state.eventBytes = 200;
    const seen: number[] = [];
    let fromRevision = 1;
    while (seen.length < 20) {
      const watch = client.watch({ prefix: "" }, { fromRevision, maxQueuedBytes: 1_000 });
      for await (const events of watch.transactions()) {
        seen.push(...new Set(revisionsOf(events)));
        expect(events.length).to.equal(2);
        if (seen.length % 7 === 0 || seen.length === 20) break;
      }
      fromRevision = watch.nextRevision;
    }
    expect(seen).to.deep.equal(oneTo(20));
    // There were three watches, of 7, 7 and 6 transactions. Any further request is a resumption after a pause.
    expect(watchRequestsAt(leader).length).to.be.greaterThan(3);
  });

  it("calls onDisconnected and onConnected for a lasting outage, but not for a change of leader", async () => {
    const { state, nodes, connectImpatient } = await fakeCluster(2);
    const client = await connectImpatient();
    const reported: string[] = [];
    const watch = client.watch("k", {
      onDisconnected: ({ code }) => reported.push(code),
      onConnected: () => reported.push("connected"),
    });
    await watch.started;
    const { events } = collect(watch);
    const other = nodes[1]!;
    await until("a second node is connected", () => other.connected > 0);
    // The old leader stays silent. If it announced the new one itself, the watch could stay there.
    state.lead(other);
    await until("the watch has moved", () => state.watchers.some(({ node }) => node === other));
    expect(reported).to.deep.equal([]);
    for (const node of nodes) {
      node.isDown = true;
      node.cut();
    }
    await until("it is reported", () => reported.length === 1);
    other.isDown = false;
    state.lead(other);
    await until("that is reported as well", () => reported.length === 2);
    expect(reported).to.deep.equal(["UNAVAILABLE", "connected"]);
    state.put("k", "1");
    await until("the event has arrived", () => events.length === 1);
  });

  it("calls onDisconnected when its node knows no leader", async () => {
    const { state, leader, connectImpatient } = await fakeCluster();
    const client = await connectImpatient();
    const reported: string[] = [];
    const watch = client.watch("k", {
      onDisconnected: ({ code }) => reported.push(code),
      onConnected: () => reported.push("connected"),
    });
    await watch.started;
    leader.notice(null);
    await until("it is reported", () => reported.length === 1);
    state.lead(leader);
    await until("that is reported as well", () => reported.length === 2);
    expect(reported).to.deep.equal(["UNAVAILABLE", "connected"]);
  });

  it("starts at the revision of the second reply if its request is sent to one node twice", async () => {
    const nodes = [await FakeNode.start({ name: "n1" }), await FakeNode.start({ name: "n2" })];
    // Both nodes note each request and leave it unanswered.
    const asked: { readonly node: FakeNode; readonly requestId: number }[] = [];
    for (const node of nodes)
      node.script = ({ requestId }) => {
        asked.push({ node, requestId });
        return null;
      };
    const client = await connected({ endpoints: nodes.map((node) => node.address) });
    await until("both are connected", () => nodes.every((node) => node.connected === 1));
    const watch = client.watch("k");
    await until("one node was asked", () => asked.length === 1);
    const first = asked[0]!;

    // The other node refuses and announces a leader that cannot be reached, so the client asks the first one again.
    const other = nodes.find((node) => node !== first.node)!;
    other.script = (request) => refusal(request, "UNAVAILABLE", { retryAfterMs: 10_000 });
    other.notice({ name: "n3", address: await deadAddress(), term: 5 });
    await until("that node was asked again", () => asked.length === 2);
    const second = asked[1]!;

    first.node.sendReplies([watchReply(first.requestId, 5)]);
    first.node.sendReplies([watchReply(second.requestId, 6)]);
    expect(await watch.started).to.equal(6);
  });

  it("ends without an error when the client closes", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const watch = client.watch("k");
    await watch.started;
    const { ended } = collect(watch);
    await client.close();
    expect(await ended).to.equal(null);
    await failure(client.watch("k").started, "CLOSED");
  });
});

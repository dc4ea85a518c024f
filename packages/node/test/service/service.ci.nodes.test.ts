import { expect } from "chai";
import { until } from "@raftkv/kit";
import { SnapshotFileParser } from "@raftkv/node";
import type { WatchEvent, WatchSpec } from "@raftkv/node";
import { catalogRequest, leaseTimeToLiveRequest } from "@raftkv/protocol";
import { prefixRange } from "@raftkv/base";
import type { WireRequest } from "@raftkv/protocol";
import { askLeader, put, revisionOf, write } from "../support/service-calls.js";
import { ServiceNodes } from "../support/service-nodes.js";

function keysOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}/${at}`);
}

function watchOf(prefix: string, fromRevision: number): WatchSpec {
  const range = prefixRange(Buffer.from(prefix));
  return { range, fromRevision, wantPrevious: false, noPut: false, noDelete: false };
}

/** Returns a watch sink that records the events in `told`, by watch id. */
function recordingSink() {
  const told = new Map<number, WatchEvent[]>();
  return {
    unsentBytes: 0,
    told,
    revisions: (id: number) => (told.get(id) ?? []).map(({ change }) => change.revision),
    tell: (id: number, events: readonly WatchEvent[]) =>
      void told.set(id, [...(told.get(id) ?? []), ...events]),
    compacted: () => expect.fail("nothing is compacted"),
  };
}

describe("Service, the interface that a node offers to protocols", () => {
  let cluster: ServiceNodes;
  let leader: string;
  let follower: string;

  before(async () => {
    cluster = await ServiceNodes.start(3);
  });
  beforeEach(async () => {
    leader = (await cluster.nodes.start()).name;
    follower = cluster.nodes.names.find((name) => name !== leader) ?? "";
  });
  after(() => cluster.close());

  it("has applied a lease when a follower reports its grant, and asks the leader for its TTL", async () => {
    const connection = cluster.connect(follower);
    const ask = (request: WireRequest) => askLeader(connection, request);
    const { term } = cluster.node(follower);
    const granted = await write(connection, { kind: "leaseGrant", ttlMs: 600_000 });
    if (granted.kind !== "leaseGrant") expect.fail(JSON.stringify(granted));
    if (cluster.node(follower).leader?.term === term)
      expect(cluster.node(follower).data()?.machine.lease(granted.lease, 0)).to.include({ ttlMs: 600_000 });
    const kept = await write(connection, { kind: "leaseKeepAlive", leases: [granted.lease] });
    expect(kept).to.deep.equal({
      kind: "leaseKeepAlive",
      leases: [{ lease: granted.lease, ttlMs: 600_000 }],
    });
    expect(await ask(leaseTimeToLiveRequest(1, 0, granted.lease, false))).to.include({ ttlMs: 600_000 });
    expect(await ask(leaseTimeToLiveRequest(1, 0, 2 ** 40, false))).to.include({
      code: "LEASE_NOT_FOUND",
    });
    expect(await ask(catalogRequest(1, 0))).to.include({ code: "INVALID_ARGUMENT" });
  });

  it("queues a client's writes beyond its share, and runs all of them later (C7)", async () => {
    const fullness: boolean[] = [];
    const connection = cluster.connect(follower, (isFull) => fullness.push(isFull));
    const writes = keysOf("flood", 1_200).map((key) => write(connection, put(key)));
    expect(fullness).to.deep.equal([true]);
    expect(new Set((await Promise.all(writes)).map(revisionOf)).size).to.equal(1_200);
    expect(fullness).to.deep.equal([true, false]);
  });

  it("starts a new watch after the last acknowledged write, and shares events among watches", async () => {
    const connection = cluster.connect(follower);
    const sink = recordingSink();
    const watches = connection.watches(sink);
    const before = revisionOf(await write(connection, put("now/a")));
    expect([1, 2].map((id) => watches.open(id, watchOf("now/", 0)))).to.deep.equal([before, before]);
    const after = revisionOf(await write(connection, put("now/b")));
    await until("all is told", () => watches.syncedRevision() === after);
    expect(sink.revisions(1)).to.deep.equal([after]);
    expect(sink.told.get(2)?.[0]).to.equal(sink.told.get(1)?.[0]);
    connection.close();
  });

  it("reports no revision as synced before its events have been delivered (F6)", async () => {
    const connection = cluster.connect(follower);
    const sink = recordingSink();
    const ahead: string[] = [];
    const watches = connection.watches({
      ...sink,
      get unsentBytes() {
        return sink.unsentBytes;
      },
      tell(id, events) {
        const first = events[0]?.change.revision ?? 0;
        const claimed = Math.max(watches.syncedRevision() ?? 0, watches.seenThrough(id) ?? 0);
        if (claimed >= first) ahead.push(`${claimed} before ${first}`);
        sink.tell(id, events);
      },
    });
    watches.open(1, watchOf("slow/", 0));
    const revisions = [revisionOf(await write(connection, put("slow/a")))];
    await until("the first is told", () => watches.seenThrough(1) === revisions[0]);
    sink.unsentBytes = Infinity;
    revisions.push(revisionOf(await write(connection, put("slow/b"))));
    await until("the watch is behind", () => watches.syncedRevision() === null);
    expect(watches.seenThrough(1)).to.equal(revisions[0]);
    sink.unsentBytes = 0;
    await until("it has caught up", () => watches.syncedRevision() === revisions[1]);
    expect(sink.revisions(1)).to.deep.equal(revisions);
    expect(ahead).to.deep.equal([]);
    connection.close();
  });

  it("lets a sink cancel a watch and reuse its id during a delivery", async () => {
    const connection = cluster.connect(leader);
    const sink = recordingSink();
    const watches = connection.watches({
      ...sink,
      tell(id, events) {
        sink.tell(id, events);
        watches.cancel(id);
        watches.open(id, watchOf("second/", 0));
      },
    });
    watches.open(1, watchOf("first/", 0));
    const first = revisionOf(await write(connection, put("first/a")));
    await until("the first is told", () => sink.told.get(1) ?? null);
    await write(connection, put("first/b"));
    const second = revisionOf(await write(connection, put("second/a")));
    await until("the second is told", () => watches.syncedRevision() === second);
    expect(sink.revisions(1)).to.deep.equal([first, second]);
    connection.close();
  });

  it("serves a watch from the compaction floor, and ends one that starts below it", async () => {
    const connection = cluster.connect(follower);
    await write(connection, put("floor/a"));
    const revision = revisionOf(await write(connection, put("floor/b")));
    await write(connection, { kind: "compact", revision });
    await until(
      "it is compacted here",
      () => cluster.node(follower).data()?.store.compactionFloor === revision,
    );
    const sink = recordingSink();
    const ended: number[][] = [];
    const watches = connection.watches({ ...sink, compacted: (...end) => void ended.push(end) });
    watches.open(1, watchOf("floor/", revision - 1));
    watches.open(2, watchOf("floor/", revision));
    await until("all is told", () => watches.syncedRevision());
    expect(ended).to.deep.equal([[1, revision]]);
    expect(sink.revisions(2)).to.deep.equal([revision]);
    connection.close();
  });

  it("streams a complete snapshot file from saveSnapshot", async () => {
    const parser = new SnapshotFileParser("the snapshot");
    const refusal = await cluster
      .node(follower)
      .saveSnapshot(async (bytes) => parser.push(Buffer.from(bytes)));
    expect(refusal).to.equal(null);
    parser.end();
    expect(parser.about).to.include({ node: follower });
  });
});

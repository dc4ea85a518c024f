import { expect } from "chai";
import type { CommandResult } from "@raftkv/fsm";
import { metricOf, until } from "@raftkv/kit";
import { SnapshotFileParser } from "@raftkv/node";
import type { WatchEvent, WatchSpec } from "@raftkv/node";
import { Op, catalogRequest, leaseTimeToLiveRequest, prefixRange } from "@raftkv/protocol";
import type { Reply, WireRequest } from "@raftkv/protocol";
import { ServiceNodes, put, versionOf, write } from "../support/service-nodes.js";

function keysOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}/${at}`);
}

function watchOf(prefix: string, fromRevision: number): WatchSpec {
  const range = prefixRange(Buffer.from(prefix));
  return { range, fromRevision, wantPrevious: false, noPut: false, noDelete: false };
}

function revisionOf(result: CommandResult): number {
  if (result.kind !== "put") throw new Error(`a put was answered with ${JSON.stringify(result)}`);
  return result.revision;
}

/** An sink that notes what it is told. */
function noting() {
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

describe("a node that is lent to another protocol", () => {
  let cluster: ServiceNodes;
  let leader: string;
  let follower: string;

  before(async () => {
    cluster = await ServiceNodes.start(3);
  });
  beforeEach(async () => {
    cluster.losesAnswers = false;
    leader = (await cluster.nodes.start()).name;
    follower = cluster.nodes.names.find((name) => name !== leader) ?? "";
  });
  after(() => cluster.close());

  async function expectOnce(keys: readonly string[], at: string): Promise<void> {
    const connection = cluster.connect(at);
    const versions = await Promise.all(keys.map((key) => versionOf(connection, key, true)));
    expect(versions).to.deep.equal(keys.map(() => 1));
  }

  /** Writes at the follower what is carried out while the answers are lost. */
  async function unanswered(keys: readonly string[]): Promise<Promise<CommandResult>[]> {
    const connection = cluster.connect(follower);
    await write(connection, put("opens the lane"));
    cluster.losesAnswers = true;
    const writes = keys.map((key) => write(connection, put(key)));
    const reader = cluster.connect(follower);
    await until("the writes are applied", async () => {
      // A new leader would be dialled in vain.
      if (cluster.node(follower).leader?.name !== leader) cluster.losesAnswers = false;
      return (await versionOf(reader, keys.at(-1) ?? "", false)) > 0;
    });
    return writes;
  }

  it("dials no lane for writes before there is one", () => {
    expect(cluster.forwardLanes).to.equal(0);
  });

  it("takes writes at every member, which shows them at once to every kind of read (C10)", async () => {
    for (const name of cluster.nodes.names) {
      const connection = cluster.connect(name);
      for (const [at, key] of keysOf(`own/${name}`, 6).entries()) {
        const revision = revisionOf(await write(connection, put(key)));
        expect(cluster.node(name).revision).to.be.at.least(revision);
        const { term } = cluster.node(name);
        const version = await versionOf(connection, key, at % 2 === 0);
        // A member that loses its leader answers from what it has.
        const keptLeader = cluster.node(name).leader?.term === term;
        if (keptLeader || at % 2 === 0) expect(version, key).to.equal(1);
      }
    }
  });

  it("carries out once what is sent again over a new connection, and then gives its permit back (F3, C2)", async () => {
    const keys = keysOf("cut", 20);
    const writes = await unanswered(keys);
    cluster.cutForwardLanes();
    cluster.losesAnswers = false;
    expect(new Set((await Promise.all(writes)).map(revisionOf)).size).to.equal(keys.length);
    await expectOnce(keys, follower);
    // If the leader has changed, the old one learns of its copies' fate later than the follower.
    for (const endpoint of cluster.nodes.endpoints)
      await until(
        `${endpoint} has all of its permits back`,
        async () => (await metricOf(endpoint, "raftkv_append_inflight_bytes")) === 0,
      );
  });

  it("carries out once what a killed leader left unanswered, and what came without a leader (F3)", async () => {
    const keys = keysOf("killed", 20);
    const writes = await unanswered(keys);
    await cluster.nodes.kill(leader);
    cluster.losesAnswers = false;
    await Promise.all([...writes, write(cluster.connect(follower), put("between"))]);
    await expectOnce([...keys, "between"], follower);
  });

  it("carries out once what the leader itself took while it handed over", async () => {
    const connection = cluster.connect(leader);
    const keys: string[] = [];
    const writes: Promise<CommandResult>[] = [];
    let reply: Reply | null = null;
    connection.askLeader([1, Op.leaderTransfer, 0, follower], (answer) => (reply = answer));
    for (let isLast = false; !isLast; await new Promise((resolve) => setTimeout(resolve, 1))) {
      isLast = reply !== null;
      keys.push(`handed/${keys.length}`);
      writes.push(write(connection, put(keys.at(-1) ?? "")));
    }
    await Promise.all(writes);
    await expectOnce(keys, leader);
  });

  it("knows a lease when it tells of the grant, and asks the leader for the time that is left", async () => {
    const connection = cluster.connect(follower);
    const ask = (request: WireRequest) =>
      new Promise<Reply>((resolve) => connection.askLeader(request, resolve));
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

  it("tells the time that a lease has left while large reads fill the queue (C5)", async () => {
    const granted = await write(cluster.connect(leader), { kind: "leaseGrant", ttlMs: 600_000 });
    if (granted.kind !== "leaseGrant") expect.fail(JSON.stringify(granted));
    let finish = (): void => undefined;
    const finished = new Promise<void>((resolve) => (finish = resolve));
    const scanner = cluster.connect(leader);
    const scan = { linearizable: false, deadlineMs: 0, isLarge: true, run: () => finished };
    for (let count = 0; count < 32; count += 1) scanner.query({ ...scan, send: () => 0, refused: finish });
    // A new lane makes the follower a client that has had no reply yet.
    cluster.cutForwardLanes();
    const reply = await new Promise<Reply>((resolve) => {
      cluster.connect(follower).askLeader(leaseTimeToLiveRequest(1, 0, granted.lease, false), resolve);
    });
    finish();
    expect(reply).to.include({ ttlMs: 600_000 });
  });

  it("repeats a read written for 0.2.0 that returns null, but only until its deadline", async () => {
    let endMs = Infinity;
    let lateRuns = 0;
    const read = (deadlineMs: number, nulls: number) =>
      new Promise<string>((resolve) => {
        const run = (): number | null => {
          // One run may have passed the node's check just before the deadline.
          if (performance.now() > endMs) lateRuns += 1;
          if ((nulls -= 1) >= 0 && lateRuns < 2) return null;
          resolve("answered");
          return 0;
        };
        const refused = ({ code }: { code: string }): void => resolve(code);
        cluster.connect(leader).read({ linearizable: true, deadlineMs, isLarge: true, run, refused });
      });
    expect(await read(0, 1)).to.equal("answered");
    const endless = read(100, Infinity);
    endMs = performance.now() + 100;
    expect(await endless).to.be.oneOf(["TIMEOUT", "UNAVAILABLE"]);
  });

  it("holds back what a client sends beyond its share, and begins all of it later (C7)", async () => {
    const fullness: boolean[] = [];
    const connection = cluster.connect(follower, (isFull) => fullness.push(isFull));
    const writes = keysOf("flood", 1_200).map((key) => write(connection, put(key)));
    expect(fullness).to.deep.equal([true]);
    expect(new Set((await Promise.all(writes)).map(revisionOf)).size).to.equal(1_200);
    expect(fullness).to.deep.equal([true, false]);
  });

  it("begins a watch from now behind the write just answered, and gives watches the same objects", async () => {
    const connection = cluster.connect(follower);
    const sink = noting();
    const watches = connection.watches(sink);
    const before = revisionOf(await write(connection, put("now/a")));
    expect([1, 2].map((id) => watches.open(id, watchOf("now/", 0)))).to.deep.equal([before, before]);
    const after = revisionOf(await write(connection, put("now/b")));
    await until("all is told", () => watches.syncedRevision() === after);
    expect(sink.revisions(1)).to.deep.equal([after]);
    expect(sink.told.get(2)?.[0]).to.equal(sink.told.get(1)?.[0]);
    connection.close();
  });

  it("names no revision as told that a watch has still to see (F6)", async () => {
    const connection = cluster.connect(follower);
    const sink = noting();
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

  it("lets a watch be cancelled, and its id be used again, while it is told events", async () => {
    const connection = cluster.connect(leader);
    const sink = noting();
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

  it("begins a watch at the compacted revision, and ends one that begins below it", async () => {
    const connection = cluster.connect(follower);
    await write(connection, put("floor/a"));
    const revision = revisionOf(await write(connection, put("floor/b")));
    await write(connection, { kind: "compact", revision });
    await until(
      "it is compacted here",
      () => cluster.node(follower).data()?.store.compactionFloor === revision,
    );
    const sink = noting();
    const ended: number[][] = [];
    const watches = connection.watches({ ...sink, compacted: (...end) => void ended.push(end) });
    watches.open(1, watchOf("floor/", revision - 1));
    watches.open(2, watchOf("floor/", revision));
    await until("all is told", () => watches.syncedRevision());
    expect(ended).to.deep.equal([[1, revision]]);
    expect(sink.revisions(2)).to.deep.equal([revision]);
    connection.close();
  });

  it("hands out a whole snapshot file", async () => {
    const parser = new SnapshotFileParser("the snapshot");
    const refusal = await cluster
      .node(follower)
      .saveSnapshot(async (bytes) => parser.push(Buffer.from(bytes)));
    expect(refusal).to.equal(null);
    parser.end();
    expect(parser.about).to.include({ node: follower });
  });
});

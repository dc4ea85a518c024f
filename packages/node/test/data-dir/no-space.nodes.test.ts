import { expect } from "chai";
import { PATIENT, metricOf, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import {
  EVERYTHING,
  compactRequest,
  deleteRequest,
  getRequest,
  leaseGrantRequest,
  leaderTransferRequest,
  leaseKeepAliveRequest,
  putRequest,
  singleKey,
  txnRequest,
} from "@raftkv/protocol";
import type { Reply, TxnGet } from "@raftkv/protocol";
import { GatedDisk } from "../support/gated-disk.js";
import { RawClient } from "../support/raw-client.js";
import { SmallDisk } from "../support/small-disk.js";

const MIB = 1024 * 1024;
const put = (id: number, key: string, deadlineMs = 0) =>
  putRequest(id, deadlineMs, Buffer.from(key), Buffer.from("v"));

describe("a node alone whose disk is full (W12)", () => {
  let nodes: LocalNodes;

  it("refuses writes with NO_SPACE, answers reads, says so, and takes writes again by itself", async () => {
    nodes = await planCluster({ nodes: 1, settings: { walSegmentBytes: "64KiB", spaceCheckMs: "10" } });
    const disk = new SmallDisk(100 * MIB);
    nodes.parts.set("n1", { statfs: disk.statfs });
    await nodes.start();
    const client = await RawClient.greeted(nodes.endpoint("n1"));
    expect((await client.ask([put(1, "a")])).get(1)?.op).to.equal(1);
    disk.freeBytes = 49 * MIB;
    const metricIs = (value: number): Promise<true> =>
      until(
        `raftkv_disk_full is ${value}`,
        async () => (await metricOf(nodes.endpoint("n1"), "raftkv_disk_full")) === value,
      );
    await metricIs(1);
    const refused = (await client.ask([put(2, "b")])).get(2);
    expect(refused).to.deep.include({ op: 0, code: "NO_SPACE", retryable: true });
    expect(refused?.op === 0 && refused.message).to.contain(String(49 * MIB));
    expect(refused?.op === 0 && refused.retryAfterMs).to.be.greaterThan(0);
    for (const linearizable of [true, false]) {
      const read = (await client.ask([getRequest(3, 0, Buffer.from("a"), linearizable)])).get(3);
      expect(read?.op === 2 && read.value?.toString()).to.equal("v");
    }
    // A transaction that writes nothing is a read as well.
    const get: TxnGet = { kind: "get", ...EVERYTHING, range: singleKey(Buffer.from("a")) };
    const both = txnRequest(3, 0, { compares: [], then: [get, get], else: [] });
    expect((await client.ask([both])).get(3)).to.deep.include({ op: 5, revision: 2, succeeded: true });
    disk.freeBytes = 90 * MIB;
    await metricIs(0);
    expect((await client.ask([put(4, "b")])).get(4)).to.deep.include({ op: 1, revision: 3 });
    client.close();
  });

  it("takes what makes room, and what keeps a lease alive, until the room for its own writes is touched (F5)", async () => {
    nodes = await planCluster({ nodes: 1, settings: { walSegmentBytes: "64KiB", spaceCheckMs: "10" } });
    const disk = new SmallDisk(100 * MIB);
    nodes.parts.set("n1", { statfs: disk.statfs });
    await nodes.start();
    const client = await RawClient.greeted(nodes.endpoint("n1"));
    const granted = await client.one(leaseGrantRequest(1, 0, 60_000));
    const lease = "lease" in granted ? Number(granted.lease) : 0;
    expect((await client.one(put(2, "a"))).op).to.equal(1);
    disk.freeBytes = 49 * MIB;
    await until(
      "the disk is full",
      async () => (await metricOf(nodes.endpoint("n1"), "raftkv_disk_full")) === 1,
    );
    const full = { op: 0, code: "NO_SPACE" };
    expect(await client.one(leaseGrantRequest(3, 0, 60_000))).to.deep.include(full);
    expect((await client.one(leaseKeepAliveRequest(4, 0, [lease]))).op).not.to.equal(0);
    expect((await client.one(deleteRequest(5, 0, Buffer.from("a")))).op).not.to.equal(0);
    expect((await client.one(compactRequest(6, 0, 2))).op).not.to.equal(0);
    disk.freeBytes = 10 * MIB;
    await until("nothing is taken any more", async () => {
      const reply = await client.one(leaseKeepAliveRequest(7, 0, [lease]));
      return reply.op === 0 && reply.code === "NO_SPACE";
    });
    client.close();
  });
});

describe("a cluster whose disks are full (W12)", () => {
  let nodes: LocalNodes;
  /** The revision at which the test begins. */
  let base: number;
  const disks = new Map<string, SmallDisk>();
  const logDisks = new Map<string, GatedDisk>();
  const clients: RawClient[] = [];

  before(async () => {
    // A transfer is given up after one election timeout, and one test holds it up for several syncs.
    nodes = await planCluster({
      settings: {
        walSegmentBytes: "64KiB",
        spaceCheckMs: "10",
        electionTimeoutMs: 2 * PATIENT.electionTimeoutMs,
      },
    });
    for (const { name } of nodes.options) {
      const disk = new SmallDisk(100 * MIB);
      const logDisk = new GatedDisk();
      disks.set(name, disk);
      logDisks.set(name, logDisk);
      nodes.parts.set(name, { fileSystem: logDisk.fileSystem, statfs: disk.statfs });
    }
  });
  beforeEach(async () => {
    await setFree(names(), 100, false);
    base = (await nodes.start()).revision;
  });
  afterEach(() => {
    for (const client of clients.splice(0)) client.close();
  });
  after(() => nodes.close());

  const names = (): string[] => nodes.names;

  async function connected(name: string): Promise<RawClient> {
    const client = await RawClient.greeted(nodes.endpoint(name));
    clients.push(client);
    return client;
  }

  async function ask(client: RawClient, request: ReturnType<typeof put>): Promise<Reply> {
    return (await client.ask([request])).get(request[0]) as Reply;
  }

  /** Waits until the node itself says so. */
  async function setFree(which: readonly string[], freeMib: number, full: boolean): Promise<void> {
    for (const name of which) (disks.get(name) as SmallDisk).freeBytes = freeMib * MIB;
    await until(`${which.join()} know`, async () => {
      const all = await nodes.statuses();
      return all.every((one) => !which.includes(one.name) || one.diskFull === full);
    });
  }

  it("a leader without room refuses with NO_SPACE and hands over; the new one takes the write", async () => {
    const leader = (await nodes.leader()).name;
    const client = await connected(leader);
    expect((await ask(client, put(1, "a"))).op).to.equal(1);
    await setFree([leader], 40, true);
    const refused = await ask(client, put(2, "b"));
    expect(refused.op === 0 && refused.code).to.be.oneOf(["NO_SPACE", "NOT_LEADER", "UNAVAILABLE"]);
    const next = await until("another leads", async () => {
      const found = await nodes.leader();
      return found.name === leader ? null : found;
    });
    expect((await ask(await connected(next.name), put(1, "b"))).op).to.equal(1);
    // The old leader has 40 MiB: below a leader's mark, above a follower's.
    await until("it follows, and has the write", async () => {
      const own = await nodes.status(leader);
      return own.role === "follower" && own.revision === base + 2;
    });
  });

  it("a leader that runs out of room while an operator hands it over leaves it at that, and tells the truth about it (R20)", async () => {
    const leader = (await nodes.leader()).name;
    const [to = ""] = names().filter((name) => name !== leader);
    const client = await connected(leader);
    const logDisk = logDisks.get(to) as GatedDisk;
    // It lacks an entry, so it takes over a moment later; the other follower has it.
    logDisk.holding = true;
    expect((await ask(client, put(1, "a"))).op).to.equal(1);
    const operator = await connected(leader);
    const handedOver = operator.one(leaderTransferRequest(1, 0, to));
    await until(
      "it is under way, and writes are refused",
      async () => (await ask(client, put(2, "b"))).op === 0,
    );
    await setFree([leader], 40, true);
    const disk = disks.get(leader) as SmallDisk;
    const seen = disk.looks;
    // It looks as often as its clock ticks, and hands over at a tick.
    await until("it would have handed over", () => Promise.resolve(disk.looks >= seen + 5));
    logDisk.release();
    const { message = "" } = (await handedOver) as { readonly message?: string };
    expect(message).to.equal("");
    expect((await nodes.leader()).name).to.equal(to);
  });

  it("followers without room acknowledge nothing: nothing is committed, reads go on, and both resume by themselves", async () => {
    const leader = (await nodes.leader()).name;
    const followers = names().filter((name) => name !== leader);
    const client = await connected(leader);
    await setFree(followers, 10, true);
    expect(await client.briefly(put(1, "waits", 300))).to.deep.include({ op: 0, code: "OUTCOME_UNKNOWN" });
    const read = (await client.ask([getRequest(2, 0, Buffer.from("waits"), true)])).get(2);
    expect(read).to.deep.include({ op: 2, value: null, revision: base });
    await setFree(followers.slice(0, 1), 90, false);
    await until("the write that waited is committed", async () => {
      const own = await nodes.status(leader);
      return own.revision === base + 1;
    });
    expect((await ask(client, put(3, "b"))).op).to.equal(1);
    await setFree(followers, 90, false);
    await until("the other one has caught up", async () => {
      const all = await nodes.statuses();
      return all.every((one) => one.revision === base + 2);
    });
    expect((await nodes.leader()).name, "nobody had to be elected").to.equal(leader);
  });

  it("with every disk full nothing is written, linearizable reads go on, and writes come back with the room", async () => {
    const leader = (await nodes.leader()).name;
    expect((await ask(await connected(leader), put(1, "a"))).op).to.equal(1);
    // A node whose disk fills before it has this write could not receive the write until space is freed.
    await until("everybody has it", async () =>
      (await nodes.statuses()).every((one) => one.revision === base + 1),
    );
    await setFree(names(), 10, true);
    for (const name of names()) {
      const client = await connected(name);
      const reply = await ask(client, put(1, "b"));
      expect(reply.op === 0 && reply.code).to.be.oneOf(["NO_SPACE", "NOT_LEADER", "UNAVAILABLE"]);
      await until(`a read through ${name}`, async () => {
        const read = (await client.ask([getRequest(2, 500, Buffer.from("a"), true)])).get(2);
        return read?.op === 2 && read.value !== null;
      });
    }
    expect((await nodes.statuses()).map((one) => one.revision)).to.deep.equal([base + 1, base + 1, base + 1]);
    await setFree(names(), 90, false);
    await until("a write is taken", async () => {
      const client = await connected((await nodes.leader()).name);
      return (await ask(client, put(3, "b"))).op === 1;
    });
  });
});

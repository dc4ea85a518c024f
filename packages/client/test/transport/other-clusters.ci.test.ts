import { connect, put } from "@raftkv/client";
import type { Client, RaftKvError } from "@raftkv/client";
import { standIn, until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { OtherClusters } from "../../dist/transport/other-clusters.js";
import { fakeCluster } from "../support/fake-cluster.js";
import type { FakeCluster } from "../support/fake-cluster.js";
import { FakeNode, servingScript } from "../support/fake-node.js";
import { FakeState } from "../support/fake-state.js";
import { blackHole, connected, failure, slowLink, withFakeNodes } from "../support/help.js";
import { settingsWith } from "../support/plain-parts.js";

/** Longer than a test may take, so that no deadline ends what the test waits for. */
const PATIENT = { timeoutMs: 600_000 };

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _item of items);
}

/** Resolves once each node has been dialled twice more, which proves that the client has handled the first result. */
async function triedAgain(...nodes: readonly FakeNode[]): Promise<void> {
  const before = nodes.map(({ dialled }) => dialled);
  await until("all were tried again", () => nodes.every(({ dialled }, at) => dialled >= before[at]! + 2));
}

function announceMembers({ nodes }: FakeCluster): void {
  for (const node of nodes) node.members = nodes.map(({ address, name }) => ({ name, client: address }));
}

describe("a client whose cluster was replaced (R25)", () => {
  withFakeNodes();

  for (const size of [1, 3]) {
    it(`fails waiting watches, locks and elections with WRONG_CLUSTER when all ${size} endpoints refuse`, async () => {
      const { state, nodes, connect: join } = await fakeCluster(size);
      const client = await join(PATIENT);
      await (await join()).election("boss", { ttlSeconds: 600 }).campaign("first");
      const waits = [client, client.namespace("")].flatMap((one): Promise<unknown>[] => [
        drain(one.watch("a")),
        one.lock("boss", { ttlSeconds: 600 }),
        one.election("boss", { ttlSeconds: 600 }).campaign("next"),
        drain(one.election("boss").observe()),
      ]);
      const ended = Promise.all(waits.map((one) => failure(one, "WRONG_CLUSTER")));
      await until("all of them wait", () => state.watchers.length === waits.length);
      for (const node of nodes) node.become("cluster-b");
      for (const error of await ended) {
        expect(error).to.include({ retryable: false, exitCode: 5 });
        expect(error.message).to.include("cluster-a").and.to.include("cluster-b");
        expect(error.endpoints.map(({ address }) => address)).to.have.members(
          nodes.map((one) => one.address),
        );
      }
    });
  }

  it("fails later calls and appenders with WRONG_CLUSTER, and works again when its cluster is back", async () => {
    const { state, leader, connect: join } = await fakeCluster();
    const client = await join(PATIENT);
    leader.become("cluster-b");
    await until("it was refused", () => leader.hellos.length > 1);
    const appender = client.appender({ batchTimeoutMs: PATIENT.timeoutMs });
    const calls = [
      client.get("a"),
      client.put("a", "1"),
      client.lock("job"),
      client.watch("a").started,
      appender.append([put("a", "1")]),
      appender.append([put("a", "2")]),
      appender.flush(),
    ];
    const behind = failure(appender.append([put("a", "3")]), "CLOSED");
    await Promise.all(calls.map((one) => failure(one, "WRONG_CLUSTER")));
    expect((await behind).cause).to.include({ code: "WRONG_CLUSTER" });
    await failure(client.get("a", { timeoutMs: 1 }), "WRONG_CLUSTER");
    leader.clusterId = "cluster-a";
    await until("it is taken again", () => leader.connected === 1);
    expect(await client.put("a", "1")).to.deep.equal({ revision: 1 });
    expect(state.history).to.have.length(1);
  });

  it("ends writes that were sent with OUTCOME_UNKNOWN, and says why (C1)", async () => {
    const { leader, connect: join } = await fakeCluster();
    const client = await join(PATIENT);
    await client.put("a", "0");
    leader.script = () => null;
    const appender = client.appender({ batchTimeoutMs: PATIENT.timeoutMs });
    const writes = [client.put("a", "1"), appender.append([put("b", "1")]), appender.append([put("b", "2")])];
    const ended = Promise.all(writes.map((one) => failure(one, "OUTCOME_UNKNOWN")));
    await until("they were sent", () => leader.requests.filter(({ op }) => op === Op.txn).length === 2);
    leader.become("cluster-b");
    for (const { cause } of await ended) expect(cause).to.include({ code: "WRONG_CLUSTER" });
  });

  it("does not wait for discovered members that are down, as after a restore with fewer members", async () => {
    const cluster = await fakeCluster(3);
    announceMembers(cluster);
    const client = await cluster.connect({ ...PATIENT, endpoints: [cluster.leader.address] });
    const watch = client.watch("a");
    await watch.started;
    for (const node of cluster.nodes) {
      node.isDown = node !== cluster.leader;
      node.become("cluster-b");
    }
    await failure(drain(watch), "WRONG_CLUSTER");
  });

  it("notices the replacement even if it connected before its cluster had formed", async () => {
    const node = await FakeNode.start({ clusterId: "" });
    const client = await connected({ ...PATIENT, endpoints: [node.address] });
    node.clusterId = "cluster-a";
    new FakeState().lead(node);
    await until("it has asked which cluster that is", () => node.hellos.length === 2);
    const watch = client.watch("a");
    await watch.started;
    node.become("cluster-b");
    await failure(drain(watch), "WRONG_CLUSTER");
  });

  it("loses all its leases at once, since the new cluster may give their locks to others", async () => {
    const { leader, connect: join } = await fakeCluster();
    const client = await join(PATIENT);
    const held = [await client.lease({ ttlSeconds: 600 }), await client.lock("job", { ttlSeconds: 600 })];
    leader.become("cluster-b");
    await until("both are lost", () => held.every(({ signal }) => signal.aborted));
    for (const { signal } of held) expect(signal.reason).to.include({ code: "WRONG_CLUSTER" });
  });
});

describe("a client whose cluster may still be there", () => {
  withFakeNodes();

  /** Starts a watch, and returns a function that asserts that the watch still delivers events. */
  async function watching(client: Client, state: FakeState): Promise<() => Promise<void>> {
    const watch = client.watch("a");
    await watch.started;
    return async () => {
      state.put("a", "1");
      const { value } = await watch[Symbol.asyncIterator]().next();
      expect(value).to.include({ kind: "put", key: "a" });
    };
  }

  const absences: Readonly<Record<string, (node: FakeNode) => void>> = {
    "is down": (node) => {
      node.isDown = true;
      node.cut();
    },
    "is of no cluster yet": (node) => node.become(""),
  };
  for (const [what, leave] of Object.entries(absences)) {
    it(`waits on while two endpoints are of another cluster and the third ${what}`, async () => {
      const { state, nodes, leader, connect: join } = await fakeCluster(3);
      const check = await watching(await join({ ...PATIENT, onMixedClusters: () => {} }), state);
      for (const node of nodes.slice(1)) node.become("cluster-b");
      leave(leader);
      await triedAgain(...nodes);
      leader.isDown = false;
      leader.clusterId = "cluster-a";
      await check();
    });
  }

  it("continues at a discovered member that was down, when its only endpoint joins another cluster", async () => {
    const cluster = await fakeCluster(3);
    const { state, nodes } = cluster;
    const [given, second, third] = nodes as [FakeNode, FakeNode, FakeNode];
    announceMembers(cluster);
    state.lead(second, given, third);
    third.isDown = true;
    const client = await cluster.connect({
      ...PATIENT,
      endpoints: [given.address],
      onMixedClusters: () => {},
    });
    const check = await watching(client, state);
    await until("the leader is found", () => second.connected === 1);
    given.become("cluster-b");
    await triedAgain(given, third);
    second.isDown = true;
    third.isDown = false;
    second.cut();
    state.lead(third);
    await check();
  });
});

describe("endpoints of two clusters in one list (R25)", () => {
  withFakeNodes();

  /**
   * Starts one leader for each letter. The letter is its cluster: "aab" gives two of cluster-a and one of cluster-b.
   */
  function nodesOf(letters: string): Promise<FakeNode[]> {
    const start = async (letter: string, at: number): Promise<FakeNode> => {
      const node = await FakeNode.start({
        name: `n${at}`,
        clusterId: `cluster-${letter}`,
        script: servingScript(),
      });
      node.leader = node.asLeader(1);
      return node;
    };
    return Promise.all(letters.split("").map(start));
  }

  for (const letters of ["ab", "aaab", "baa", "abc"]) {
    it(`are refused by connect, which names the clusters: ${letters}`, async () => {
      const nodes = await nodesOf(letters);
      const endpoints = nodes.map(({ address }) => address);
      const error = await failure(connect({ endpoints, headStartMs: 600_000 }), "MIXED_CLUSTERS");
      expect(new Set(error.message.match(/cluster-\w/g)).size).to.equal(2);
      expect(error).to.include({ retryable: false, exitCode: 2 });
      expect(nodes.flatMap(({ requests }) => requests)).to.deep.equal([]);
    });
  }

  it("are refused even if the other cluster's node answers long after the rest", async () => {
    const [odd] = await nodesOf("b");
    const { nodes } = await fakeCluster(2);
    const endpoints = [...nodes.map(({ address }) => address), await slowLink(odd!.address, 16)];
    const options = { ...PATIENT, endpoints, headStartMs: 600_000, connectTimeoutMs: 600_000 };
    await failure(connect(options), "MIXED_CLUSTERS");
    expect(odd!.dialled, "its first connection is kept until it answers").to.equal(1);
  });

  it("are accepted if clusterId selects one cluster", async () => {
    const nodes = await nodesOf("ab");
    const endpoints = nodes.map(({ address }) => address);
    const reported: RaftKvError[] = [];
    for (const { clusterId } of nodes) {
      const client = await connected({ endpoints, clusterId, onMixedClusters: (why) => reported.push(why) });
      await client.put("k", clusterId);
    }
    await triedAgain(...nodes);
    expect(nodes.map(({ requests }) => requests.length)).to.deep.equal([1, 1]);
    expect(reported).to.deep.equal([]);
  });

  it("are reported to onMixedClusters, once each, if they come up after connect", async () => {
    const nodes = await nodesOf("abc");
    const late = nodes.slice(1);
    for (const node of late) node.isDown = true;
    const reported: RaftKvError[] = [];
    const endpoints = nodes.map(({ address }) => address);
    const client = await connected({ endpoints, onMixedClusters: (why) => reported.push(why) });
    for (const node of late) node.isDown = false;
    await until("both are reported", () => reported.length >= 2);
    await triedAgain(late[0]!);
    expect(reported.map(({ code }) => code)).to.deep.equal(["MIXED_CLUSTERS", "MIXED_CLUSTERS"]);
    for (const { address } of late)
      expect(reported.filter(({ message }) => message.includes(address))).to.have.length(1);
    await client.put("k", "v");
    expect(nodes.map(({ requests }) => requests.length)).to.deep.equal([1, 0, 0]);
  });

  it("cause a process warning if there is no onMixedClusters", async () => {
    const [own, late] = (await nodesOf("ab")) as [FakeNode, FakeNode];
    late.isDown = true;
    await connected({ endpoints: [own.address, late.address] });
    const warnings: Error[] = [];
    const listeners = process.listeners("warning");
    process.removeAllListeners("warning").on("warning", (warning) => warnings.push(warning));
    try {
      late.isDown = false;
      await until("it has warned", () => warnings.length > 0);
    } finally {
      process.removeAllListeners("warning");
      for (const listener of listeners) process.on("warning", listener);
    }
    expect(warnings[0]).to.include({ name: "RaftKvWarning", code: "MIXED_CLUSTERS" });
  });

  it("an endpoint that never says which cluster it is of does not make connect fail at its deadline", async () => {
    const [node] = await nodesOf("a");
    const endpoints = [node!.address, (await blackHole()).address];
    const options = { endpoints, timeoutMs: 1_000, headStartMs: 600_000, connectTimeoutMs: 600_000 };
    const client = await connected(options);
    expect(await client.put("k", "v", PATIENT)).to.deep.equal({ revision: 1 });
  });
});

describe("OtherClusters", () => {
  it("does not give the cluster up while a connection to it is open, even if every address has failed", () => {
    const goneWith = (openConnection: object | null) => {
      const endpoints = { areAllForeign: () => true, foreign: () => [], reports: () => [] };
      return new OtherClusters(standIn({ endpoints, firstOpen: () => openConnection }), settingsWith()).gone;
    };
    expect(goneWith({ isRelayed: true })).to.equal(null);
    expect(goneWith(null)).to.include({ code: "WRONG_CLUSTER" });
  });
});

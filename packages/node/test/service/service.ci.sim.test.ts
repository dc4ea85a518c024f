// `Service` is the interface through which protocols such as etcd's API use a node, and `asProtocol` calls it inside
// one member. A "lane" is a connection between members: "forward" takes a follower's writes to the leader, and "bulk"
// carries log entries.
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { Op, leaderTransferRequest, leaseTimeToLiveRequest } from "@raftkv/protocol";
import type { TxnOp } from "@raftkv/protocol";
import { expect } from "chai";
import { askLeader, put, revisionOf, versionOf, write } from "../support/service-calls.js";
import { asProtocol } from "../support/simulated.js";
import { toyProtocol } from "../support/toy-protocol.js";

const KEYS = Array.from({ length: 20 }, (_, at) => `key/${at}`);
const LINEARIZABLE = true;

const forwardSockets = ({ world }: SimulatedCluster) =>
  [...world.network.sockets].filter(({ lane }) => lane === "forward");

const writeAll = (cluster: SimulatedCluster, name: string, keys: readonly string[]): Promise<number[]> =>
  asProtocol(cluster, name, (connection) =>
    Promise.all(keys.map(async (key) => revisionOf(await write(connection, put(key))))),
  );

/** Checks that each key was written exactly once. */
async function expectOnce(cluster: SimulatedCluster, name: string, keys: readonly string[]): Promise<void> {
  const versions = await asProtocol(cluster, name, (connection) =>
    Promise.all(keys.map((key) => versionOf(connection, key, LINEARIZABLE))),
  );
  expect(versions).to.deep.equal(keys.map(() => 1));
}

/** Has the leader carry out a follower's writes, and holds back the answers. `loseAnswers` resets their connection. */
async function writeUnanswered(cluster: SimulatedCluster, leader: string, follower: string) {
  const [opened = 0] = await writeAll(cluster, follower, ["opens the lane"]);
  const mend = cluster.cut(leader, follower, "forward");
  const revisions = writeAll(cluster, follower, KEYS);
  await until(
    "the writes are applied",
    async () => (await cluster.status(follower)).revision === opened + KEYS.length,
  );
  const loseAnswers = (): void => {
    for (const socket of forwardSockets(cluster)) socket.reset();
    mend();
  };
  return { revisions, loseAnswers };
}

describe("Service, while members lag or fail", () => {
  it("opens the forwarding connection only at a follower's first write", () =>
    simulate({}, async (cluster, { name }) => {
      await pause(1_000);
      expect(forwardSockets(cluster)).to.have.length(0);
      await writeAll(cluster, cluster.others(name)[0] ?? "", ["k"]);
      expect(forwardSockets(cluster), "the two ends of one connection").to.have.length(2);
    }));

  it("refuses an invalid or oversized write before it reaches the log (C6)", () =>
    simulate({}, async (cluster, { name, revision }) => {
      const one = put("k") as TxnOp;
      const twice = { kind: "txn", compares: [], then: [one, one], else: [] } as const;
      const answers = await asProtocol(cluster, cluster.others(name)[0] ?? "", (connection) =>
        Promise.allSettled([write(connection, twice), write(connection, put("k".repeat(1 << 20)))]),
      );
      expect(answers)
        .to.have.nested.property("[0].reason.message")
        .that.matches(/^INVALID_ARGUMENT/);
      expect(answers)
        .to.have.nested.property("[1].reason.message")
        .that.matches(/^TOO_LARGE/);
      expect((await cluster.status(name)).revision).to.equal(revision);
    }));

  it("accepts writes at every member, and shows them at once to both kinds of read there (C10)", () =>
    simulate({}, async (cluster, { name: leader }) => {
      // The leader's answer reaches the second follower before the entry does.
      for (const [at, name] of cluster.others(leader).entries())
        cluster.world.network.impair({
          from: cluster.machine(leader),
          to: cluster.machine(name),
          lane: "bulk",
          delayMs: at * 10,
        });
      for (const name of cluster.names) {
        await asProtocol(cluster, name, async (connection, service) => {
          for (let at = 0; at < 6; at += 1) {
            const revision = revisionOf(await write(connection, put(`${name}/${at}`)));
            expect(service.revision).to.be.at.least(revision);
            const isLinearizable = at % 2 === 0;
            expect(await versionOf(connection, `${name}/${at}`, isLinearizable), `${name}/${at}`).to.equal(1);
          }
        });
      }
    }));

  it("applies writes once if they are resent over a new connection, and frees their budget (F3, C2)", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const [follower = ""] = cluster.others(leader);
      const { loseAnswers, revisions } = await writeUnanswered(cluster, leader, follower);
      loseAnswers();
      expect(new Set(await revisions).size).to.equal(KEYS.length);
      await expectOnce(cluster, follower, KEYS);
      for (const name of cluster.names)
        expect(await cluster.metric(name, "raftkv_append_inflight_bytes"), name).to.equal(0);
    }));

  it("applies writes once if the leader died before answering, or there was no leader (F3)", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const [follower = ""] = cluster.others(leader);
      const { loseAnswers, revisions } = await writeUnanswered(cluster, leader, follower);
      cluster.kill(leader);
      loseAnswers();
      await Promise.all([revisions, writeAll(cluster, follower, ["between"])]);
      await expectOnce(cluster, follower, [...KEYS, "between"]);
    }));

  it("applies writes once that the leader accepts during a leadership transfer", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const keys: string[] = [];
      await asProtocol(cluster, leader, async (connection) => {
        let isOver = false;
        const request = leaderTransferRequest(1, 0, cluster.others(leader)[0] ?? "");
        const transfer = askLeader(connection, request).finally(() => (isOver = true));
        const writes: Promise<unknown>[] = [];
        // There is one write each millisecond, and the last one starts after the transfer has ended.
        for (;;) {
          const isLast = isOver;
          const key = `key/${keys.length}`;
          writes.push(write(connection, put(key)));
          keys.push(key);
          await pause(1);
          if (isLast) break;
        }
        expect(await transfer).to.include({ op: Op.leaderTransfer });
        await Promise.all(writes);
      });
      await expectOnce(cluster, leader, keys);
    }));

  it("answers a request for a lease's TTL while large reads fill the leader's queue (C5)", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const granted = await asProtocol(cluster, leader, (connection) =>
        write(connection, { kind: "leaseGrant", ttlMs: 600_000 }),
      );
      if (granted.kind !== "leaseGrant") expect.fail(JSON.stringify(granted));
      await asProtocol(cluster, leader, (scanner) => {
        const endless = {
          linearizable: false,
          deadlineMs: 0,
          isLarge: true,
          run: () => new Promise(() => undefined),
        };
        for (let count = 0; count < 32; count += 1)
          scanner.query({ ...endless, send: () => 0, refused: ({ code }) => expect.fail(code) });
      });
      // The follower's lane is new, so the leader sees a client that has had no reply yet.
      const request = leaseTimeToLiveRequest(1, 0, granted.lease, false);
      const reply = await asProtocol(cluster, cluster.others(leader)[0] ?? "", (connection) =>
        askLeader(connection, request),
      );
      expect(reply).to.include({ ttlMs: 600_000 });
    }));

  it("never sends a value that was read while the leader lease expired (R19)", () => {
    const parts = { protocols: [toyProtocol] };
    return simulate({ partsOf: { n1: parts, n2: parts, n3: parts } }, async (cluster, { name }) => {
      const client = await cluster.connect();
      await client.put("k", "current");
      await client.leaderLeases.on({ marginPercent: 50 });
      await until("the leader has a lease", async () => (await cluster.status(name)).leaseRemainingMs > 0);
      const before = await cluster.metric(name, "raftkv_lease_reads_total");
      const process = cluster.machine(name).process ?? expect.fail("the leader does not run");
      await cluster.inNode(name, (_node, service) => {
        const store = service.data()?.store ?? expect.fail("the leader has no store");
        const get = store.get.bind(store);
        // The process pauses beyond its lease of 250 ms, as a deposed leader might, and finds an outdated value.
        store.get = (key) => {
          store.get = get;
          process.nowMs += 300;
          return { ...get(key)!, value: Buffer.from("outdated") };
        };
      });
      expect(await cluster.page(name, "/toy/k")).to.deep.equal({ status: 200, text: "current" });
      expect(await cluster.metric(name, "raftkv_lease_reads_total")).to.be.above(before);
    });
  });
});

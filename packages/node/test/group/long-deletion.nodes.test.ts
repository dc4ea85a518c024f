import { expect } from "chai";
import { PATIENCE_MS, PATIENT, metricOf, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import type { ServiceConnection, Service } from "@raftkv/node";
import { Op, getRequest, prefixRange, rangeRequest, streamInfoRequest, txnRequest } from "@raftkv/protocol";
import type { Reply, WireRequest } from "@raftkv/protocol";
import { put, versionOf, write } from "../support/service-nodes.js";
import { RawClient } from "../support/raw-client.js";

const OLD = prefixRange(Buffer.from("old/"));
const SELECTION = {
  range: OLD,
  limit: 0,
  order: "ascending",
  keysOnly: false,
  countOnly: true,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
} as const;
const RANGE = rangeRequest(1, PATIENCE_MS, { ...SELECTION, linearizable: true, revision: 0 });
const TXN = txnRequest(1, PATIENCE_MS, { compares: [], then: [{ kind: "get", ...SELECTION }], else: [] });
const STREAM = streamInfoRequest(1, PATIENCE_MS, Buffer.from("events"), true);

function ignore(): void {}

describe("linearizable reads during a long deletion, on three nodes (R28, R29)", () => {
  let nodes: LocalNodes;
  const lent = new Map<string, Service>();
  const clients: RawClient[] = [];
  /** Lets the deletion end on a node, by its name. */
  const releases = new Map<string, () => void>();
  let isOver = false;

  before(async () => {
    // No read passes the entry of an earlier leader, so the leader must outlast any pause of the machine.
    nodes = await planCluster({ settings: { electionTimeoutMs: PATIENCE_MS } });
    for (const name of nodes.names) {
      const lendTo = (node: Service) => {
        lent.set(name, node);
        return { leaderChanged: ignore, tick: ignore, flush: ignore };
      };
      nodes.parts.set(name, { lendTo });
    }
    // One node spares the wait for the first election, and hands over when it stops.
    const hasty = { ...nodes.option("n1"), electionTimeoutMs: PATIENT.electionTimeoutMs };
    await Promise.all([nodes.launch("n1", hasty), nodes.launch("n2"), nodes.launch("n3")]);
    await nodes.start();
    await nodes.stop("n1");
    await nodes.leader();
  });

  after(async () => {
    isOver = true;
    for (const release of releases.values()) release();
    for (const client of clients) client.close();
    await nodes.close();
  });

  const lentNode = (name: string): Service => lent.get(name) ?? expect.fail(`${name} was never started`);
  const connect = (name: string): ServiceConnection =>
    lentNode(name).connect({ unsentBytes: 0, onFull: ignore });

  async function ask(name: string, request: WireRequest): Promise<Reply> {
    const client = await RawClient.greeted(nodes.endpoint(name));
    clients.push(client);
    return client.one(request);
  }

  /** Has the node's next deletion stand still when its changes are written and not yet shown. */
  function holdDeletion(name: string): void {
    const store = lentNode(name).data()?.store ?? expect.fail(`${name} has no store`);
    const writeAhead = store.writeAhead.bind(store);
    store.writeAhead = async (batch, changes) => {
      await writeAhead(batch, changes);
      if (!isOver) await new Promise<void>((resolve) => releases.set(name, resolve));
    };
  }

  it("all pass it while no node has finished; then only the get of another key does", async () => {
    const { name: leader } = await nodes.start();
    const follower = nodes.names.find((name) => name !== leader) ?? "";
    for (const key of ["kept", "old/1", "old/2"]) await write(connect(leader), put(key));
    // Each node then has a read index from before the deletion, however late its own came.
    for (const name of nodes.names) await versionOf(connect(name), "kept", true);
    const { revision } = await nodes.start();
    for (const name of nodes.names) holdDeletion(name);
    const deletion = write(connect(leader), { kind: "delete", range: OLD, wantPrevious: false });
    await until("all nodes apply the deletion", () => releases.size === 3);

    for (const name of [leader, follower]) {
      expect(await ask(name, RANGE)).to.include({ op: Op.range, revision, count: 2 });
      expect(await ask(name, TXN)).to.nested.include({ revision, "results[0].count": 2 });
      expect(await ask(name, STREAM)).to.include({ op: Op.streamInfo, revision });
      expect(await versionOf(connect(name), "old/1", true), "by another protocol").to.equal(1);
    }

    releases.get(leader)?.();
    expect(await deletion).to.include({ deleted: 2, revision: revision + 1 });
    const range = ask(follower, RANGE);
    const deleted = ask(follower, getRequest(1, PATIENCE_MS, Buffer.from("old/1"), true));
    const pending = (): Promise<number> => metricOf(nodes.endpoint(follower), "raftkv_pending_reads");
    await until("both wait", async () => (await pending()) === 2);
    const kept = await ask(follower, getRequest(1, PATIENCE_MS, Buffer.from("kept"), true));
    expect(kept.op === Op.get && kept.value?.toString()).to.equal("v");
    releases.get(follower)?.();
    expect(await range).to.include({ revision: revision + 1, count: 0 });
    expect(await deleted).to.include({ revision: revision + 1, value: null });
  });
});

import { until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import type { Service } from "@raftkv/node";
import { Op, getRequest, rangeRequest, streamInfoRequest, txnRequest } from "@raftkv/protocol";
import { prefixRange } from "@raftkv/base";
import { expect } from "chai";
import { put, versionOf, write } from "../support/service-calls.js";
import { asProtocol, ask } from "../support/simulated.js";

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
const RANGE = rangeRequest(1, 0, { ...SELECTION, linearizable: true, revision: 0 });
const TXN = txnRequest(1, 0, { compares: [], then: [{ kind: "get", ...SELECTION }], else: [] });
const STREAM = streamInfoRequest(1, 0, Buffer.from("events"), true);

/**
 * Pauses the node's next deletion when its changes are written but not yet visible. At that moment, the function that
 * resumes it is added to `releases`.
 */
function pauseDeletion(service: Service, releases: Map<string, () => void>): void {
  const store = service.data()?.store ?? expect.fail("the node has no store");
  const writeAhead = store.writeAhead.bind(store);
  store.writeAhead = async (batch, changes) => {
    await writeAhead(batch, changes);
    await new Promise<void>((resolve) => releases.set(service.options.name, resolve));
  };
}

describe("linearizable reads during a long deletion, on three nodes (R28, R29)", () => {
  it("all bypass the deletion until one node has applied it, and then only gets of other keys do", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const [follower = ""] = cluster.others(leader);
      const version = (name: string, key: string) =>
        asProtocol(cluster, name, (connection) => versionOf(connection, key, true));
      const get = (key: string) => ask(cluster, follower, getRequest(1, 0, Buffer.from(key), true));
      const releases = new Map<string, () => void>();
      const release = (name: string) => cluster.inNode(name, () => releases.get(name)?.());
      for (const key of ["kept", "old/1", "old/2"])
        await asProtocol(cluster, leader, (connection) => write(connection, put(key)));
      // These reads give each node its first read index before the deletion, which a survey needs (R29).
      for (const name of cluster.names) await version(name, "kept");
      const { revision } = await cluster.settled();
      for (const name of cluster.names)
        await cluster.inNode(name, (_node, service) => pauseDeletion(service, releases));
      const deletion = asProtocol(cluster, leader, (connection) =>
        write(connection, { kind: "delete", range: OLD, wantPrevious: false }),
      );
      await until("all nodes apply the deletion", () => releases.size === 3);

      // No node has finished the deletion, so every kind of read is served from the state before it.
      for (const name of [leader, follower]) {
        expect(await ask(cluster, name, RANGE)).to.include({ op: Op.range, revision, count: 2 });
        expect(await ask(cluster, name, TXN)).to.nested.include({ revision, "results[0].count": 2 });
        expect(await ask(cluster, name, STREAM)).to.include({ op: Op.streamInfo, revision });
        expect(await version(name, "old/1"), "by another protocol").to.equal(1);
      }

      // The leader finishes and answers. The follower may no longer show the deleted keys.
      await release(leader);
      expect(await deletion).to.include({ deleted: 2, revision: revision + 1 });
      const [range, deleted] = [ask(cluster, follower, RANGE), get("old/1")];
      await until("both wait", async () => (await cluster.metric(follower, "raftkv_pending_reads")) === 2);
      expect(await get("kept")).to.deep.include({ value: Buffer.from("v") });
      await release(follower);
      expect(await range).to.include({ revision: revision + 1, count: 0 });
      expect(await deleted).to.include({ revision: revision + 1, value: null });
    }));
});

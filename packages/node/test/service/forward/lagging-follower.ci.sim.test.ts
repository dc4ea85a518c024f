import { PATIENCE_MS, until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { ServiceConnection } from "@raftkv/node";
import { watchRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { WATCH } from "../../auth/requests.js";
import { loggedIn, outcome, passwordOf } from "../../auth/support.js";
import { put, write } from "../../support/service-calls.js";
import { asProtocol, ask } from "../../support/simulated.js";

/** The follower gets no entries however long a read waits, so a short deadline is as good as a long one. */
const SHORT_MS = 100;

/** Returns the value that a serializable read finds, or the code of its refusal. */
function read(connection: ServiceConnection, deadlineMs: number, isLarge = false): Promise<string> {
  return new Promise((resolve) => {
    connection.query({
      linearizable: false,
      deadlineMs,
      isLarge,
      run: ({ store }) => String(Buffer.from(store.get(Buffer.from("k"))?.value ?? [])),
      send(value) {
        resolve(value);
        return 0;
      },
      refused: ({ code }) => resolve(code),
    });
  });
}

const ownValue = (cluster: SimulatedCluster, name: string, deadlineMs: number) =>
  asProtocol(cluster, name, (connection) => read(connection, deadlineMs));

/**
 * Gives a follower the value "old", and then cuts the connection for entries ("bulk") until `feed` is called. The
 * follower still forwards writes and acknowledges them with the leader's result, but cannot apply them.
 */
async function starveFollower(cluster: SimulatedCluster): Promise<{ follower: string; feed: () => void }> {
  const { name } = await cluster.leader();
  const [follower = ""] = cluster.others(name);
  await asProtocol(cluster, follower, (connection) => write(connection, put("k", "old")));
  await cluster.settled();
  return { follower, feed: cluster.cut(name, follower, "bulk") };
}

describe("a follower that gets heartbeats but no entries", () => {
  it("makes a serializable read wait for a write that it has acknowledged, or time out (C10)", () =>
    simulate({}, async (cluster) => {
      const { feed, follower } = await starveFollower(cluster);
      await asProtocol(cluster, follower, async (connection) => {
        // A connection's first read is deferred, and would time out in that queue. This read gets past that.
        expect(await read(connection, PATIENCE_MS)).to.equal("old");
        await write(connection, put("k", "new"));
        for (const isLarge of [false, true])
          expect(await read(connection, SHORT_MS, isLarge)).to.equal("TIMEOUT");
      });
      const patient = ownValue(cluster, follower, PATIENCE_MS);
      expect(await ownValue(cluster, follower, SHORT_MS)).to.equal("TIMEOUT");
      feed();
      expect(await patient).to.equal("new");
    }));

  it("delays saving a snapshot until it has applied a write that it has acknowledged (C10)", () =>
    simulate({}, async (cluster) => {
      const { feed, follower } = await starveFollower(cluster);
      await asProtocol(cluster, follower, (connection) => write(connection, put("k", "new")));
      const revisions: number[] = [];
      const saved = cluster.inNode(follower, (_node, service) =>
        service.saveSnapshot(async () => void revisions.push(service.data()?.store.revision ?? 0)),
      );
      await ownValue(cluster, follower, SHORT_MS);
      expect(revisions).to.deep.equal([]);
      feed();
      expect(await saved).to.equal(null);
      expect(revisions[0]).to.equal((await cluster.leader()).revision);
    }));

  it("serves no state older than a write that it acknowledged before it was killed (C10, S3)", () =>
    simulate({}, async (cluster) => {
      const { feed, follower } = await starveFollower(cluster);
      await asProtocol(cluster, follower, (connection) => write(connection, put("k", "new")));
      cluster.kill(follower);
      cluster.launch(follower);
      await until("it follows", async () => (await cluster.status(follower)).leader);
      expect(await ownValue(cluster, follower, SHORT_MS)).to.equal("TIMEOUT");
      const watch = (deadlineMs: number, fromRevision = 0) =>
        ask(cluster, follower, watchRequest(1, deadlineMs, { ...WATCH, fromRevision }));
      expect(outcome(await watch(SHORT_MS))).to.equal("UNAVAILABLE");
      expect(outcome(await watch(SHORT_MS, 1))).to.equal("ok");
      const fromNow = watch(PATIENCE_MS);
      await ownValue(cluster, follower, SHORT_MS);
      feed();
      expect(await ownValue(cluster, follower, PATIENCE_MS)).to.equal("new");
      expect(await fromNow).to.include({ revision: (await cluster.leader()).revision });
    }));

  it("answers UNAVAILABLE instead of denying a permission that may have been granted since (A2)", () =>
    simulate({ settings: { statusAccess: "root" } }, async (cluster, { name: leader }) => {
      const [follower = ""] = cluster.others(leader);
      const { auth } = await cluster.connect({ user: "root", password: passwordOf("root") });
      for (const name of ["root", "ann"]) await auth.addUser(name, passwordOf(name));
      await auth.grant("root", "root");
      await auth.enable();
      await cluster.settled();
      const ann = await loggedIn(cluster.endpoint(follower), "ann");
      const authorization = `Basic ${Buffer.concat([Buffer.from("ann:"), passwordOf("ann")]).toString("base64")}`;
      const asked = async () => [
        outcome(await ann.one(watchRequest(1, 0, WATCH))),
        (await cluster.page(follower, "/v1/status", { authorization })).status,
      ];
      const feed = cluster.cut(leader, follower, "bulk");
      await auth.grant("ann", "root");
      expect(await asked()).to.deep.equal(["UNAVAILABLE", 503]);
      feed();
      await cluster.settled();
      expect(await asked()).to.deep.equal(["ok", 200]);
    }));
});

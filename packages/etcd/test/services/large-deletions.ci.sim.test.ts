import type { Init, WatchCreateRequest, WatchResponse } from "@raftkv/etcd";
import { put } from "@raftkv/client";
import { simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { bytes, etcdOf, prefix, simulatedClient } from "../support/served.js";

const ONE_NODE = { nodes: 1, settings: { watchUnreadBytes: "64KiB" } };
/** The deletion of these keys is a large revision both by its count and by its previous values. */
const NAMES = Array.from({ length: 1_200 }, (_, at) => `a/${String(at).padStart(4, "0")}`);
const VALUE = "v".repeat(1_000);
const WITH_PREVIOUS = { ...prefix("a/"), prev_kv: true };

async function filled(cluster: SimulatedCluster) {
  const client = await cluster.connect({ user: "root", password: "p" });
  for (let at = 0; at < NAMES.length; at += 400) {
    const puts = NAMES.slice(at, at + 400).map((name) => put(name, VALUE));
    await client
      .txn()
      .then(...puts)
      .commit();
  }
  return client;
}

function openStream(cluster: SimulatedCluster, metadata = {}) {
  const stream = simulatedClient(cluster, "n1").open(etcdOf(cluster).Watch.Watch, { metadata });
  const next = async (): Promise<WatchResponse> => (await stream.next()) ?? expect.fail("the stream ended");
  const create = (create_request: Init<WatchCreateRequest>): Promise<WatchResponse> => {
    stream.send({ create_request });
    return next();
  };
  /** Reads `count` events, and returns the keys of each watch. A key is marked with `+` if it has its previous value. */
  async function read(count: number): Promise<Record<string, string[]>> {
    const keys: Record<string, string[]> = {};
    for (let left = count; left > 0;) {
      const { canceled, events, watch_id } = await next();
      expect(canceled).to.equal(false);
      const shown = events.map(
        ({ kv, prev_kv }) => `${String(kv?.key)}${String(prev_kv?.value) === VALUE ? "+" : ""}`,
      );
      (keys[String(watch_id)] ??= []).push(...shown);
      left -= events.length;
    }
    return keys;
  }
  return { create, next, read };
}

const DELETED = NAMES.map((name) => `${name}+`);

describe("etcd's watches at a large deletion (F6)", () => {
  it("get all events through later compactions", () =>
    simulate(ONE_NODE, async (cluster) => {
      const client = await filled(cluster);
      const { create, read } = openStream(cluster);
      await create({ ...WITH_PREVIOUS, watch_id: 1, fragment: true });
      await create({ ...WITH_PREVIOUS, watch_id: 2, fragment: true });
      await create({ key: bytes("idle"), watch_id: 3 });
      const { revision } = await client.delete({ prefix: "a/" });
      for (const key of ["a/later", "idle", "other"])
        await client.compact((await client.put(key, "")).revision);

      // The node keeps the compacted history for these watches, but a new watch cannot start in it.
      const late = openStream(cluster);
      await late.create({ ...WITH_PREVIOUS, start_revision: revision });
      expect(await late.next()).to.include({ canceled: true, compact_revision: revision + 3 });
      expect(await read(2 * NAMES.length + 3)).to.deep.equal({
        1: [...DELETED, "a/later"],
        2: [...DELETED, "a/later"],
        3: ["idle"],
      });
    }));

  it("go on when one more is refused, and above a quota that was set later (F18)", () =>
    simulate(ONE_NODE, async (cluster) => {
      const client = await filled(cluster);
      for (const user of ["root", "shop"]) {
        await client.auth.addUser(user, "p");
        await client.auth.grant(user, "root");
      }
      await client.auth.enable({ force: true });
      const login = { name: "shop", password: bytes("p") };
      const { token } = await simulatedClient(cluster, "n1").call(etcdOf(cluster).Auth.Authenticate, login);
      const { create, read } = openStream(cluster, { token });
      await create({ ...WITH_PREVIOUS, watch_id: 1 });
      await create({ key: bytes("idle"), watch_id: 2 });
      await client.quotas.set({ user: "shop" }, { watches: 1 });
      expect((await create({ key: bytes("more") })).cancel_reason).to.contain("quota of 1 watches");
      await client.delete({ prefix: "a/" });
      await client.put("idle", "");
      expect(await read(NAMES.length + 1)).to.deep.equal({ 1: DELETED, 2: ["idle"] });
    }));
});

describe("a native watch at a large deletion (F6)", () => {
  it("gets all its events through a compaction", () =>
    simulate(ONE_NODE, async (cluster) => {
      const client = await filled(cluster);
      const watch = (await cluster.connect()).watch({ prefix: "a/" }, { previous: true });
      await watch.started;
      await client.compact((await client.delete({ prefix: "a/" })).revision);
      const keys: string[] = [];
      for await (const { key, previous } of watch)
        if (keys.push(`${key}${previous?.text() === VALUE ? "+" : ""}`) === NAMES.length) break;
      expect(keys).to.deep.equal(DELETED);
    }));
});

describe("a watch that came with another cluster's revision (F6)", () => {
  it("ends as compacted when the revision is raised past it", () =>
    simulate(ONE_NODE, async (cluster) => {
      const client = await cluster.connect();
      const { revision } = await client.put("a/before", "");
      const streams = [openStream(cluster), openStream(cluster)] as const;
      await streams[0].create({ ...prefix("a/"), start_revision: 500 });
      await streams[1].create({ ...prefix("a/"), start_revision: revision + 1 });
      await client.raiseRevision(1_000);
      await client.put("a/after", "");
      for (const { next } of streams)
        expect(await next()).to.include({ canceled: true, compact_revision: 1_000 });
    }));
});

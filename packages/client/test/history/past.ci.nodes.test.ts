import { del, put } from "@raftkv/client";
import type { Client, UndoProgress } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { failure } from "../support/help.js";
import { realCluster } from "../support/real-cluster.js";

const ALL = { prefix: "" };
const EPOCH = new Date(0);
const text = (key: unknown): string => Buffer.from(key as Uint8Array).toString();

describe("the client's history(), revisionAt(), undo() and undelete()", () => {
  const real = realCluster({ nodes: 1 });
  // Each test has a namespace of its own, which `client` is confined to. Other clients must add the prefix themselves.
  let client: Client;
  let prefix = "";
  let tests = 0;

  // The tests need changes with an author and an exact time, which a new cluster does not record at once.
  before(() =>
    until("changes have times", async () => {
      await real.client.put("probe", "");
      const [last] = (await real.client.history("probe")).entries;
      return last?.author?.client === "raftkv-client" && !last.isTimeApproximate;
    }),
  );

  beforeEach(() => {
    tests += 1;
    prefix = `${tests}/`;
    client = real.client.namespace(prefix);
  });

  const contents = async (): Promise<string[]> =>
    (await client.getRange(ALL)).entries.map((kv) => `${kv.key}=${kv.text()}`);
  /** Puts the keys k0, k1 and so on, in transactions of 500. */
  const fill = async (count: number): Promise<void> => {
    for (let from = 0; from < count; from += 500) {
      const puts = Array.from({ length: Math.min(500, count - from) }, (_, at) => put(`k${from + at}`, "v"));
      await client
        .txn()
        .then(...puts)
        .commit();
    }
  };
  /** Returns a time between the cluster's last change and its next one. */
  const timeBetweenChanges = async (): Promise<Date> => {
    const timeOf = async (): Promise<number> => {
      await real.client.put("probe", "");
      return Number((await real.client.history("probe", { limit: 1 })).entries[0]?.time);
    };
    const first = await timeOf();
    await until("log time has moved", async () => (await timeOf()) > first);
    return new Date(first);
  };

  it("lists a key's versions across deletions, with the client's name and address", async () => {
    const shop = await real.cluster.connect({ clientName: `shop ${"é".repeat(40)}` });
    const first = await client.put("a", "1");
    await client.put("b", "other");
    const gone = await shop.delete(`${prefix}a`);
    await shop.close();
    const again = await client.put("a", "2");
    const { entries, more, isComplete } = await client.history("a");
    expect(
      entries.map(({ revision, puts, deletes, keys }) => ({ revision, puts, deletes, keys })),
    ).to.deep.equal([
      { revision: again.revision, puts: 1, deletes: 0, keys: ["a"] },
      { revision: gone.revision, puts: 0, deletes: 1, keys: ["a"] },
      { revision: first.revision, puts: 1, deletes: 0, keys: ["a"] },
    ]);
    expect(entries[1]?.author).to.deep.equal({
      kind: "client",
      user: null,
      // The name is cut to whole characters within 64 bytes: 5 + 29 * 2 = 63.
      client: `shop ${"é".repeat(29)}`,
      address: "127.0.0.1",
    });
    expect({ more, isComplete }).to.deep.equal({ more: false, isComplete: true });

    const page = await client.history("a", { limit: 1, toRevision: again.revision - 1 });
    expect(page.entries[0]?.revision).to.equal(gone.revision);
    expect(page.more).to.equal(true);
  });

  it("names expiry as an author, and does not undelete what has expired", async () => {
    await client.put("a", "1", { ttlSeconds: 0.01 });
    await until("the key has expired", async () => (await client.get("a")) === null);
    const [last] = (await client.history("a")).entries;
    expect(last?.author?.kind).to.equal("expiry");
    expect(await client.undelete("a")).to.deep.include({ restored: 0, unchanged: 0, skipped: [] });
    const { skipped } = await client.undo(last?.revision ?? 0, { dryRun: true });
    expect(skipped.map(({ reason }) => reason)).to.deep.equal(["expired"]);
  });

  it("maps the time of a change to its revision, and refuses a time before the first", async () => {
    const { revision } = await client.put("a", "1");
    const time = await timeBetweenChanges();
    await client.put("a", "2");
    const found = await client.revisionAt(time);
    expect(found).to.be.at.least(revision);
    expect((await client.get("a", { revision: found }))?.text()).to.equal("1");
    expect((await client.history("a", { since: time })).entries).to.have.length(1);
    expect((await failure(client.revisionAt(EPOCH), "COMPACTED")).message).to.contain("begin at");
  });

  it("reverts the puts, creations and deletions of a revision, keeps expiry times, and can be repeated", async () => {
    await client.put("changed", "old");
    await client.put("deleted", "old", { ttlSeconds: 3_600 });
    const before = await client.timeToLive("deleted");
    const { revision } = await client
      .txn()
      .then(put("changed", "new"), put("made", "new"), del("deleted"))
      .commit();
    expect(await client.undo(revision)).to.deep.include({ restored: 3, unchanged: 0, skipped: [] });
    expect(await contents()).to.deep.equal(["changed=old", "deleted=old"]);
    expect((await client.timeToLive("deleted"))?.remainingMs).to.be.within(1, before?.remainingMs ?? 0);
    expect(await client.undo(revision)).to.deep.include({ restored: 0, unchanged: 3, skipped: [] });
  });

  it("writes nothing if it must skip a key, unless partial is set", async () => {
    const lease = await client.lease({ ttlSeconds: 600 });
    await client.put("held", "old", { lease });
    for (const key of ["back", "later", "queues/q/v1/job/1", "twice"]) await client.put(key, "old");
    const { revision } = await client.delete(ALL);
    await client.put("later", "new");
    await client.put("twice", "new");
    await client.delete("twice");
    expect((await failure(client.undo(revision), "UNDO_CONFLICT")).message).to.contain("nothing was written");
    expect(await client.undo(revision, { partial: true, dryRun: true })).to.include({ restored: 1 });
    expect(await contents()).to.deep.equal(["later=new"]);
    const { skipped } = await client.undo(revision, { partial: true });
    expect(skipped.map(({ key, reason }) => `${text(key)} ${reason}`)).to.deep.equal([
      "held lease",
      "later changed",
      "queues/q/v1/job/1 queue",
      "twice changed",
    ]);
    expect(await contents()).to.deep.equal(["back=old", "later=new"]);
    await lease.revoke();
  });

  it("counts and reverts a deletion that takes several pages and steps @long", async () => {
    const total = 21_000;
    await fill(total);
    const { revision } = await client.delete(ALL);
    await client.put("k5", "new");
    const stillDeleted = total - 1;

    const [newest, deletion] = (await client.history(ALL, { limit: 2 })).entries;
    expect(newest?.keys).to.deep.equal(["k5"]);
    expect(deletion?.deletes).to.equal(total);
    expect(deletion?.keys, "a sample of the keys").to.have.length(10);
    const { entries } = await client.history(ALL, { deleted: true });
    expect(entries.map(({ deletes }) => deletes)).to.deep.equal([stillDeleted]);

    const progress: UndoProgress[] = [];
    const result = await client.undo(revision, { partial: true, onProgress: (now) => progress.push(now) });
    expect(result.restored).to.equal(stillDeleted);
    expect(result.skipped).to.have.length(1);
    expect(await client.count(ALL)).to.equal(total);
    expect(progress.at(-1)).to.deep.equal({ checked: total, total: stillDeleted, done: stillDeleted });

    expect(await client.delete(ALL)).to.include({ deleted: total });
    expect(await client.undelete(ALL, { since: EPOCH })).to.include({ restored: total });
  });

  it("restores large values in steps that the cluster accepts", async () => {
    for (let at = 0; at < 9; at++) await client.put(`k${at}`, Buffer.alloc(1_000_000, at));
    expect(await client.undo((await client.delete(ALL)).revision)).to.include({ restored: 9 });
    expect((await client.get("k8"))?.value[999_999]).to.equal(8);
  });

  it("undeletes only what the named author deleted in the named time", async () => {
    const ann = await real.cluster.connect({ clientName: "raftkv-cli ann@laptop" });
    await fill(4);
    await ann.delete(`${prefix}k0`);
    const since = await timeBetweenChanges();
    await ann.delete(`${prefix}k1`);
    await client.delete("k2");
    const last = await timeBetweenChanges();
    await ann.delete(`${prefix}k3`);
    await ann.close();
    expect(await client.undelete(ALL, { since, until: last, by: "ann" })).to.include({ restored: 1 });
    expect(await contents()).to.deep.equal(["k1=v"]);
    const { entries } = await client.history(ALL, {
      deleted: true,
      toRevision: await client.revisionAt(last),
    });
    expect(entries.flatMap(({ keys }) => keys)).to.deep.equal(["k2", "k0"]);
  });

  it("lists a deleted key that has been written since, also if it was then deleted by somebody else", async () => {
    await fill(3);
    const since = await timeBetweenChanges();
    await client.delete(ALL);
    await client.put("k0", "placeholder");
    await client.put("k0", "changed placeholder");
    await client.put("k1", "junk");
    const other = await real.cluster.connect({ clientName: "other" });
    await other.delete(`${prefix}k1`);
    const { keys, skipped } = await client.undelete(ALL, { since, by: "raftkv-client", partial: true });
    expect(keys).to.deep.equal(["k2"]);
    expect(skipped.map(({ key, reason }) => `${key} ${reason}`)).to.deep.equal(["k0 changed", "k1 changed"]);
  });

  it("refuses arguments that would revert more than was meant", async () => {
    await failure(client.undelete(ALL), "INVALID_ARGUMENT");
    await failure(client.undelete(ALL, { since: "2h" as never }), "INVALID_ARGUMENT");
    await failure(client.undo(2, { prefix: "a" } as never), "INVALID_ARGUMENT");
    await failure(client.undo(2, { dryRun: "true" as never }), "INVALID_ARGUMENT");
    await failure(client.undo(2 ** 40), "FUTURE_REVISION");
  });

  it("keeps the author of a live version after a compaction, and fails with COMPACTED for older changes", async () => {
    await client.put("kept", "old");
    const kept = await client.put("kept", "new");
    await client.put("gone", "old");
    const since = await timeBetweenChanges();
    const { revision } = await client.delete("gone");
    await client.compact((await client.put("last", "")).revision);
    const { entries, isComplete } = await client.history({ start: "gone", end: "l" });
    expect(entries.map((entry) => [entry.revision, entry.author?.kind])).to.deep.equal([
      [kept.revision, "client"],
    ]);
    expect(isComplete).to.equal(false);
    const older = (toRevision: number) => client.history("kept", { toRevision });
    expect((await older(kept.revision)).entries).to.have.length(1);
    expect((await older(kept.revision - 1)).entries).to.have.length(0);
    await failure(client.undo(revision), "COMPACTED");
    await failure(client.undelete(ALL, { since }), "COMPACTED");
    await failure(client.revisionAt(since), "COMPACTED");
  });
});

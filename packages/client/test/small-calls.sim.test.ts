import { append, del } from "@raftkv/client";
import { codeOf, failure, until } from "@raftkv/kit";
import { expect } from "chai";
import { alone } from "./support/simulated.js";

describe("calls about a key or a stream that may be missing", () => {
  it("increment and touch only an existing key, and tell a missing key from a failure", () =>
    alone(async (client, cluster) => {
      expect(await client.increment("k", { onlyIfExists: true })).to.equal(null);
      expect(await client.touch("k", { ttlSeconds: 60 })).to.equal(false);
      expect(await client.increment("k", { by: 2, onlyIfExists: false })).to.include({ value: 2 });
      const { revision } = await client.increment("k", { by: 2 });
      expect(await client.increment("k", { onlyIfExists: true })).to.deep.equal({
        value: 5,
        revision: revision + 1,
      });
      expect(await client.touch("k", { ttlSeconds: 60 })).to.equal(true);

      const reason = Object.assign(new Error("the reason of an abort"), { code: "KEY_NOT_FOUND" });
      const signal = AbortSignal.abort(reason);
      expect(await failure(client.touch("k", { ttlSeconds: 60, signal }))).to.equal(reason);
      cluster.kill("n1");
      expect(await codeOf(client.touch("k", { ttlSeconds: 60, timeoutMs: 500 }))).not.to.equal("none");
    }));

  it("give the records of two streams different ids, also in one transaction", () =>
    alone(async (client) => {
      const names = ["a/mail", "b/mail"];
      await client
        .txn()
        .then(...names.map((name) => append(name, [{ body: "" }])))
        .commit();
      const ids = new Set<string>();
      for (const name of [...names, ...names])
        for await (const { id } of client.stream(name).read()) ids.add(id);
      for (const prefix of ["a/", "b/"])
        for await (const { id } of client.namespace(prefix).stream("mail").read()) ids.add(id);
      expect(ids.size).to.equal(2);
    }));

  it("tell how far a consumer lags, counting trimmed records, and from the first record after a starting time", () =>
    alone(async (client) => {
      const stream = client.stream("s");
      async function lagAt(position: unknown) {
        await client.put("position", JSON.stringify(position));
        return stream.lag("position");
      }
      expect(await lagAt(1), "without a stream").to.equal(null);
      await stream.append(Array.from({ length: 10 }, (_, seq) => ({ body: "", timestampMs: 100 * seq })));
      expect(await stream.lag("no position")).to.equal(null);
      for (const next of [10, 11]) expect(await lagAt(next)).to.deep.equal({ next, records: 0, behindMs: 0 });
      expect(await lagAt({ next: 0, fromTimestampMs: 650 })).to.deep.equal({
        next: 7,
        records: 3,
        behindMs: 200,
      });
      expect(await lagAt({ next: 0, fromTimestampMs: 950 })).to.deep.equal({
        next: 10,
        records: 0,
        behindMs: 0,
      });
      await stream.trim(7);
      expect(await lagAt(4)).to.deep.equal({ next: 4, records: 6, behindMs: 200 });
      await stream.trim(10);
      expect(await lagAt(4)).to.deep.equal({ next: 4, records: 6, behindMs: 0 });
    }));

  it("give no info about a missing stream, and clear a fence for null but not for an accidental undefined", () =>
    alone(async (client) => {
      const stream = client.stream("s");
      expect(await stream.info()).to.equal(null);
      await stream.append([{ body: "a" }]);
      expect(await stream.info()).to.include({ name: "s", fence: null });
      await stream.fence("mine");
      expect(await codeOf(stream.fence(undefined as never))).to.equal("INVALID_ARGUMENT");
      expect(await stream.info()).to.include({ fence: "mine" });
      await stream.fence(null);
      expect(await stream.info()).to.include({ fence: null });
    }));
});

describe("an argument that may come from an unset variable", () => {
  it("does not widen a range that is changed or granted, but one that is read", () =>
    alone(async (client) => {
      const { revision } = await client.put("b", "");
      await client.auth.addRole("role");
      for (const keys of [
        { start: "a", end: undefined },
        { prefix: "", end: undefined },
        { prefix: "", start: undefined, end: "c" },
      ] as unknown as { start: string }[]) {
        for (const change of [
          () => client.delete(keys),
          () => client.txn().then(del(keys)).commit(),
          () => client.undelete(keys),
          () => client.revert(keys, { fromRevision: revision }),
          () => client.auth.allow("role", "read", keys),
        ])
          expect(await codeOf((async () => change())())).to.equal("INVALID_ARGUMENT");
        expect(await client.count(keys)).to.equal(1);
      }
      for (const keys of [{ start: "c" }, { start: "c", end: null }])
        expect(await client.delete(keys)).to.include({ deleted: 0 });
    }));

  it("begins a listing at its first entry if `after` is null", () =>
    alone(async (client) => {
      await client.put("a/b", "");
      await client.stream("s").create();
      expect((await client.list("a/", { after: null })).entries).to.deep.equal([
        { key: "a/b", isFolder: false },
      ]);
      expect((await client.streams({ prefix: "" }, { after: null }).next()).value).to.include({ name: "s" });
    }));
});

describe("a consumer (C12)", () => {
  it("refuses the position of another stream while that exists, and gives a recreated stream's records new ids", () =>
    alone(async (client) => {
      const ids: string[] = [];
      const consume = (name: string) =>
        client.stream(name).consume("position", ({ id }) => ids.push(id), { follow: false });
      const record = { body: "", timestampMs: 1 };
      for (const name of ["a", "b"]) await client.stream(name).append([record, record]);
      await consume("a");
      expect(await codeOf(consume("b"))).to.equal("INVALID_ARGUMENT");
      await consume("a");
      expect(ids).to.have.length(2);

      await client.stream("a").delete();
      await until("the name is free", () =>
        client
          .stream("a")
          .append([record])
          .then(Boolean, () => false),
      );
      await consume("a");
      expect([ids.length, new Set(ids).size]).to.deep.equal([3, 3]);
      for await (const { id } of client.stream("a").read({ order: "descending" }))
        expect(id).to.equal(ids[2]);
    }));
});

import { append, compare, get, increment, put } from "@raftkv/client";
import type { AppendResult, RaftKvError } from "@raftkv/client";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { failure, surfacing } from "../support/help.js";
import { all, fill, numbered, numbers, realCluster, seqs } from "../support/real-cluster.js";

/** Passes a value as JavaScript would, without types. */
const js = (value: unknown): never => value as never;

describe("against a real node", () => {
  const real = realCluster({ nodes: 1, settings: { maxAppendRecords: 50, maxAppendBytes: "4KiB" } });

  describe("a stream", () => {
    it("numbers its records from 0, and keeps bodies and headers as they are", async () => {
      const stream = real.fresh();
      const headers = Object.fromEntries([
        ["__proto__", "ä"],
        ["", ""],
      ]);
      expect(await stream.append([{ body: "" }, { body: Uint8Array.of(255, 0), headers }])).to.include({
        first: 0,
        next: 2,
      });
      const { first, timestampMs } = await stream.append([{ body: "\ufeffc" }]);
      expect(first).to.equal(2);
      const records = (await all(stream.read())).map((record) => record.toJSON());
      expect(records.map(({ body, bodyBase64 }) => body ?? bodyBase64)).to.deep.equal([
        "",
        "/wA=",
        "\ufeffc",
      ]);
      expect(Object.entries(records[1]?.headers ?? {})).to.deep.equal(Object.entries(headers));
      expect(await stream.tail()).to.deep.equal({ next: 3, timestampMs });
    });

    it("refuses an append whose condition fails, and reports the next sequence number and the fence", async () => {
      const stream = real.fresh();
      await stream.append(numbered(0, 2), { matchSeq: 0 });
      expect(await stream.fence("new")).to.include({ fence: "new", next: 2 });
      for (const conditions of [{ matchSeq: 0 }, { fence: "old" }]) {
        const error = await failure(stream.append(numbered(0, 1), conditions), "APPEND_CONDITION");
        expect(error).to.include({ nextSeq: 2, fence: "new" });
      }
      await stream.create({ requireFence: true });
      await failure(stream.append(numbered(0, 1)), "APPEND_CONDITION");
      await stream.append(numbered(2, 3), { fence: "new" });
      expect((await stream.fence(null)).fence).to.equal(null);
      expect(await seqs(stream)).to.deep.equal([0, 1, 2]);
    });

    it("changes only the settings that are given, and is trimmed by them", async () => {
      const stream = real.fresh();
      expect(await stream.info()).to.equal(null);
      const made = await stream.create({ keepBytes: "1.5 GiB", startSeq: 10 });
      expect(made).to.include({ created: true, name: stream.name, keepBytes: 1.5 * 2 ** 30, first: 10 });
      expect(await stream.create({ keepRecords: 3 })).to.include({
        created: false,
        keepBytes: 1.5 * 2 ** 30,
      });
      expect((await stream.create({ keepBytes: "2MB" })).keepBytes).to.equal(2e6);
      await failure(stream.create({ ifExists: "refuse" }), "STREAM_EXISTS");
      await fill(stream, 10, 20, 1);
      await until("it is trimmed", async () => (await stream.info())?.first === 17);
      expect([await stream.delete(), await stream.delete()]).to.deep.equal([
        { deleted: true },
        { deleted: false },
      ]);
    });

    it("is listed in pages, and stays within its namespace", async () => {
      const shop = real.client.namespace("shop/");
      await Promise.all(
        ["a", "b/1", "b/2", "b/3", "c"].map((name) => shop.stream(name).append(numbered(0, 1))),
      );
      const names = async (found: AsyncIterable<{ name: unknown }>) =>
        (await all(found)).map(({ name }) => name);
      expect(await names(shop.streams({ prefix: "" }, { pageSize: 2 }))).to.deep.equal([
        "a",
        "b/1",
        "b/2",
        "b/3",
        "c",
      ]);
      expect(await names(shop.streams({ prefix: "b/" }, { pageSize: 1, limit: 2 }))).to.deep.equal([
        "b/1",
        "b/2",
      ]);
      expect(await names(real.client.streams({ prefix: "shop/b" }, { after: "shop/b/2" }))).to.deep.equal([
        "shop/b/3",
      ]);
      const following = seqs(shop.stream("a"), { follow: true, limit: 2 });
      await shop
        .txn()
        .then(append("a", numbered(1, 2)))
        .commit();
      expect(await following).to.deep.equal([0, 1]);
      expect(await seqs(real.client.stream("shop/a"))).to.deep.equal([0, 1]);
    });

    it("is written with keys in one transaction, or neither is", async () => {
      const { client } = real;
      const stream = real.fresh();
      const pay = (value: string) =>
        client
          .txn()
          .then(put("order", value), append(stream.name, numbered(0, 2), { matchSeq: 0 }))
          .commit();
      expect((await pay("paid")).results[1]).to.include({ kind: "append", first: 0, next: 2 });
      await failure(pay("twice"), "APPEND_CONDITION");
      expect((await client.get("order"))?.text()).to.equal("paid");
      let runs = 0;
      await client.stm(async (tx) => {
        await tx.get("order");
        if ((runs += 1) === 1) await client.put("order", "sent");
        tx.append(stream.name, numbered(2, 3));
      });
      expect([runs, await seqs(stream)]).to.deep.equal([2, [0, 1, 2]]);
    });

    it("refuses invalid arguments with a message that names the mistake", async () => {
      const stream = real.fresh();
      const one = numbered(0, 1);
      const cases: readonly (readonly [() => unknown, string])[] = [
        [() => real.client.stream("a\0b"), "a zero byte"],
        [() => stream.append([]), "at least one record"],
        [() => stream.append(js(["text"])), "as in { body }"],
        [() => stream.append(js([{ body: "", header: {} }])), 'did you mean "headers"'],
        [() => stream.append([{ body: "", headers: js(new Map()) }]), "an object of strings"],
        [() => stream.append(one, js({ matchseq: 0 })), 'did you mean "matchSeq"'],
        [() => stream.append(one, { fence: "" }), "the fence is empty"],
        [() => stream.fence(js(undefined)), "the fence is empty"],
        [() => stream.trim(js(undefined)), "seq is NaN"],
        [() => stream.create({ keepBytes: "1G" }), "500MB or 1GiB"],
        [() => stream.writer(js({ linger: 5 })), 'did you mean "lingerMs"'],
        [() => stream.read({ from: js(12) }), "from is one of"],
        [() => stream.read({ from: { seq: 1, last: 2 } }), "from is one of"],
        [() => stream.read({ follow: true, order: "descending" }), "descending order"],
        [() => stream.consume("p", () => {}, js({ batchsize: 1 })), 'did you mean "batchSize"'],
        [() => all(real.client.streams(js("a"))), "takes { prefix }"],
        [() => append("s", [{ body: "", timestampMs: 1 }, { body: "" }]), "one timestampMs"],
        [() => real.client.increment("n", 0.5), "a safe integer"],
        [() => real.client.increment("n", js("5")), "by is a string"],
        [() => real.client.increment("n", js({ ttl: 5 })), 'did you mean "ttlSeconds"'],
        [() => real.client.put("k", "v", { ttlSeconds: 0 }), "ttlSeconds is 0"],
      ];
      for (const [call, says] of cases)
        expect((await failure(Promise.resolve().then(call), "INVALID_ARGUMENT")).message).to.include(says);
      expect(await stream.info()).to.equal(null);
    });
  });

  describe("a stream's writer", () => {
    const chunksOf = ({ name }: { name: string }) => real.client.count({ prefix: `${name}\0` });

    it("batches the appends of one turn up to the cluster's limit, and returns each its own numbers", async () => {
      const stream = real.fresh();
      const writer = stream.writer({ matchSeq: 0 });
      const results = await Promise.all(numbers(0, 40).map((n) => writer.append(numbered(3 * n, 3 * n + 3))));
      expect(results.map(({ first, next }) => [first, next])).to.deep.equal(
        numbers(0, 40).map((n) => [3 * n, 3 * n + 3]),
      );
      expect(await chunksOf(stream)).to.equal(3);
      expect(await seqs(stream)).to.deep.equal(numbers(0, 120));
    });

    it("applies backpressure while its pipeline is full, and reports outcomes in order (C3)", async () => {
      const writer = real.fresh().writer({ pipelineSize: 2, maxBatchRecords: 2 });
      const reported: number[] = [];
      let ahead = 0;
      for (const n of numbers(0, 30)) {
        await writer.append(numbered(n, n + 1), (result) => reported.push(result?.first ?? -1));
        ahead = Math.max(ahead, n + 1 - reported.length);
      }
      await writer.flush();
      expect(reported).to.deep.equal(numbers(0, 30));
      expect(ahead).to.be.within(4, 6);
    });

    it("sends a full batch without lingering", async () => {
      const writer = real.fresh().writer({ lingerMs: 3_600_000, maxBatchRecords: 2 });
      const results = await Promise.all(numbers(0, 2).map((n) => writer.append(numbered(n, n + 1))));
      expect(results.map(({ first }) => first)).to.deep.equal([0, 1]);
      await writer.close();
    });

    it("waits for lingerMs or a flush, and puts records with different timestamps in separate chunks", async () => {
      const stream = real.fresh();
      const writer = stream.writer({ lingerMs: 3_600_000 });
      const results: Promise<AppendResult>[] = [];
      for (const timestampMs of [5, 5, 7]) {
        results.push(writer.append([{ body: "", timestampMs }]));
        expect(await stream.info()).to.equal(null);
      }
      await writer.close();
      expect((await Promise.all(results)).map(({ timestampMs }) => timestampMs)).to.deep.equal([5, 5, 7]);
      expect(await chunksOf(stream)).to.equal(2);
      await failure(writer.append(numbered(0, 1)), "CLOSED");
    });

    it("stops at the first refusal, and reports an error to every accepted append (F3)", async () => {
      const stream = real.fresh();
      const writer = stream.writer({ fence: "old", pipelineSize: 2, maxBatchRecords: 1 });
      await writer.append(numbered(0, 1));
      await stream.fence("new");
      const codes: unknown[] = [];
      const noteCode = (_: unknown, error: RaftKvError | null) => codes.push(error?.code);
      await Promise.all(numbers(1, 6).map((n) => writer.append(numbered(n, n + 1), noteCode)));
      await failure(writer.flush(), "APPEND_CONDITION");
      expect(codes).to.deep.equal(["APPEND_CONDITION", "CLOSED", "CLOSED", "CLOSED", "CLOSED"]);
      await stream.fence(null);
      expect((await failure(writer.append(numbered(6, 7)), "CLOSED")).cause).to.include({
        code: "APPEND_CONDITION",
      });
      expect(await seqs(stream)).to.deep.equal([0]);
    });

    it("stays usable after an append that is too large, and after a callback that throws", async () => {
      const stream = real.fresh();
      const writer = stream.writer();
      const thrown = surfacing();
      await writer.append(numbered(0, 1), () => expect.fail("of the callback"));
      await failure(writer.append(numbered(0, 51)), "TOO_LARGE");
      await failure(writer.append([{ body: Buffer.alloc(4096) }]), "TOO_LARGE");
      await writer.append(numbered(1, 2));
      expect(await thrown).to.include({ message: "of the callback" });
      expect(await seqs(stream)).to.deep.equal([0, 1]);
    });

    it("stops lingering when the client is closed (C4)", async () => {
      const client = await real.connect();
      const lingering = client.stream("closed").writer({ lingerMs: 3_600_000 }).append(numbered(0, 1));
      await Promise.all([failure(lingering, "CLOSED"), client.close()]);
    });
  });

  describe("counters and times to live", () => {
    it("increment() works alone, in transactions and in namespaces", async () => {
      const { client } = real;
      const values = await Promise.all(numbers(0, 20).map(() => client.increment("c/n")));
      expect(values.map(({ value }) => value)).to.have.members(numbers(1, 21));
      const inner = client.namespace("c/");
      expect((await inner.increment("n", { by: -25 })).value).to.equal(-5);
      const { results } = await inner
        .txn()
        .if(compare("n").value.equals("-5"))
        .then(increment("n", 6), get("n"))
        .commit();
      expect(results[0]).to.deep.equal({ kind: "increment", value: 1 });
      await failure(inner.increment("n", Number.MAX_SAFE_INTEGER), "COUNTER_OVERFLOW");
      await inner.put("n", "one");
      await failure(inner.increment("n"), "NOT_A_NUMBER");
    });

    it("every kind of write can set a TTL, and a plain put removes it", async () => {
      const client = real.client.namespace("t/");
      const hour = { ttlSeconds: 3600 };
      await client.put("put", "", hour);
      await client.increment("increment", hour);
      await client
        .txn()
        .then(put("txn", "", hour), increment("counted", hour))
        .then(put("stays", "", hour))
        .commit();
      await client.stm((tx) => tx.put("stm", "", hour));
      await client.appender().append([put("appender", "", hour)]);
      await client.put("stays", "");
      const keys = (await all(client.expiringKeys())).map(({ key }) => Buffer.from(key).toString());
      expect(keys).to.have.members(["put", "increment", "txn", "counted", "stm", "appender"]);
      const { revision } = await client.put("short", "", { ttlSeconds: 0.01 });
      for await (const event of client.watch("short", { fromRevision: revision + 1 })) {
        expect(event.kind).to.equal("delete");
        break;
      }
    });
  });
});

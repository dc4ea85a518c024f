// A `Site` is one handler, and all handlers of a test share a cluster. `producer(epoch, seq)` gives the headers of a
// writer that numbers its requests from 0 in each epoch. Such a request gets 200 when applied, and 204 as a duplicate.
//
// A path's key names the id of a raftkv stream, whose messages lie between a start mark and, once closed, an end mark.
// An offset is that id and a sequence number. One elected handler, the "sweeper", deletes the streams that no path
// names. `oneNode` allows 100 records in an append, and 200 keys in a range deletion.
import { expect } from "chai";
import { RaftKvError, Txn } from "@raftkv/client";
import type { Client, ErrorCode } from "@raftkv/client";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import {
  APPEND_BYTES_MAX,
  CLOSE,
  JSON_TYPE,
  Site,
  TEXT,
  altered,
  failureOf,
  offsetOf,
  oneNode,
  producer,
} from "./support.js";

/** Returns the path and state keys, without the sweeper's election and the streams' records. */
async function keysOf(client: Client): Promise<string[]> {
  const { entries } = await client.getRange({ prefix: "http-streams/" });
  return entries.map(({ key }) => key).filter((key) => !/\/sweeper\/|\0/.test(key));
}

async function streamCount(client: Client): Promise<number> {
  let count = 0;
  for await (const _ of client.streams({ prefix: "http-streams/records/" })) count += 1;
  return count;
}

describe("durableStreams: writes", () => {
  const node = oneNode();

  it("creates, appends, describes and deletes, with each request at another handler", async () => {
    const [a, b] = [new Site(node.client), new Site(node.client)];
    expect(await a.status("PUT", "log", TEXT, "one ")).to.equal(201);
    expect(await b.status("PUT", "log", TEXT, "ignored")).to.equal(200);
    expect(await failureOf(a.send("PUT", "log", JSON_TYPE))).to.equal("409 STREAM_EXISTS");
    const appended = await b.send("POST", "log", TEXT, "two");
    expect(offsetOf(await a.send("HEAD", "log"))).to.equal(offsetOf(appended));
    expect(await b.text("log")).to.equal("one two");
    expect(await a.status("DELETE", "log")).to.equal(204);
    expect(await failureOf(b.send("POST", "log", TEXT, "three"))).to.equal("404 STREAM_NOT_FOUND");
  });

  it("answers forks and subscriptions with 501", async () => {
    const site = new Site(node.client);
    expect(await site.status("PUT", "copy", { "stream-forked-from": "/log" })).to.equal(501);
    expect(await site.status("PUT", "__ds/subscriptions/s")).to.equal(501);
    expect(await keysOf(node.client)).to.deep.equal([]);
  });

  it("stores the documented keys and records", async () => {
    const site = new Site(node.client);
    const [id = ""] = offsetOf(await site.send("PUT", "a/%C3%A9", TEXT)).split("_");
    const closed = await site.send(
      "POST",
      "a/%C3%A9",
      { ...producer(3, 0), ...CLOSE, "stream-seq": "x" },
      "hi",
    );
    expect(offsetOf(closed)).to.match(new RegExp(`^${id}_0000000000000002_\\d{13}$`));
    const { entries } = await node.client.namespace("http-streams/").getRange({ prefix: "" });
    expect(
      entries.filter(({ key }) => /^(paths|state)/.test(key)).map((kv) => [kv.key, kv.text()]),
    ).to.deep.equal([
      [
        "paths/a/é",
        `{"id":"${id}","contentType":"text/plain","ttlSeconds":null,"expiresAt":null,"closed":true}`,
      ],
      [`state/${id}/producers/p`, '{"epoch":3,"seq":0}'],
      [`state/${id}/seq`, "x"],
    ]);
    const records = [];
    for await (const record of node.client.stream(`http-streams/records/${id}`).read())
      records.push(record.headers["mark"] ?? record.text());
    expect(records).to.deep.equal(["start", "hi", "end"]);
  });

  it("lets exactly one of several concurrent requests create a path", async () => {
    const sites = [1, 2, 3].map(() => new Site(node.client));
    const statuses = await Promise.all(sites.map((site) => site.status("PUT", "log", TEXT, "x")));
    expect(statuses.toSorted((a, b) => a - b)).to.deep.equal([200, 200, 201]);
    expect(await streamCount(node.client)).to.equal(1);
  });

  it("applies a producer's request once, although three handlers get it at the same time", async () => {
    const sites = [new Site(node.client), new Site(node.client), new Site(node.client)] as const;
    await sites[0].send("PUT", "log", TEXT);
    for (const seq of [0, 1, 2]) {
      const statuses = await Promise.all(
        sites.map((site) => site.status("POST", "log", producer(0, seq), `${seq}`)),
      );
      expect(statuses.toSorted((a, b) => a - b)).to.deep.equal([200, 204, 204]);
    }
    expect(await sites[1].text("log")).to.equal("012");
  });

  it("applies a producer's pipelined requests in order, and rejects gaps and old epochs", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", TEXT);
    await Promise.all([0, 1, 2, 3].map((seq) => site.send("POST", "log", producer(1, seq), `${seq}`)));
    expect(await failureOf(site.send("POST", "log", producer(1, 5), "x"))).to.equal("409 PRODUCER_GAP");
    expect(await failureOf(site.send("POST", "log", producer(0, 0), "x"))).to.equal("403 STALE_EPOCH");
    expect(await site.text("log")).to.equal("0123");
  });

  it("lets a producer's request wait for the one that it has overtaken", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", TEXT);
    const statuses = [1, 0].map((seq) => site.status("POST", "log", producer(0, seq), `${seq}`));
    expect([await Promise.all(statuses), await site.text("log")]).to.deep.equal([[200, 200], "01"]);
  });

  it("answers 409, which a producer retries, if a request overtakes the first one of its epoch", async () => {
    const [one, other] = [new Site(node.client), new Site(node.client)];
    await one.send("PUT", "log", TEXT);
    await one.send("POST", "log", producer(0, 0), "old ");
    for (const seq of [1, 4]) {
      const { headers, status } = await other.send("POST", "log", producer(1, seq), "x");
      expect([status, headers.get("producer-expected-seq")]).to.deep.equal([409, "0"]);
    }
    await one.send("POST", "log", producer(1, 0), "0");
    await other.send("POST", "log", producer(1, 1), "1");
    expect(await one.text("log")).to.equal("old 01");
  });

  // A request is far ahead from number 5 on, which a client's default pipeline cannot explain. Up to 64 requests wait,
  // and get 400 if their epoch never starts. The others get 409 without waiting that long.
  it("lets a limited number of far-ahead requests wait for their epoch to start, then answers 400 @long", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", TEXT);
    await site.send("POST", "log", producer(0, 0), "old ");
    const early = failureOf(site.send("POST", "log", producer(1, 5), "x"));
    await site.send("POST", "log", producer(1, 0), "0");
    expect(await early).to.equal("409 PRODUCER_GAP");
    const many = Array.from({ length: 200 }, (_, at) => site.status("POST", "log", producer(2, 5 + at), "x"));
    expect(await Promise.all(many)).to.include.members([400, 409]);
    expect(await site.text("log")).to.equal("old 0");
  });

  it("serves a producer while it shuts down, and waits for the appends in progress", async () => {
    const [leaving, staying] = [new Site(node.client), new Site(node.client)];
    await staying.send("PUT", "log", TEXT);
    const appends = [0, 1, 2, 3, 4].map((seq) => leaving.status("POST", "log", producer(0, seq), `${seq}`));
    await appends[0];
    await leaving.streams.close();
    expect(await staying.text("log")).to.equal("01234");
    expect(await leaving.status("OPTIONS", "log")).to.equal(204);
    expect(await leaving.status("POST", "log", producer(0, 5), "5")).to.equal(200);
    expect(await failureOf(leaving.send("POST", "log", TEXT, "x"))).to.equal("503 CLOSED");
    expect(await staying.text("log")).to.equal("012345");
  });

  it("stores nothing after the end mark when appends race with a close", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", TEXT);
    // The appends start after the close, but read the path before the close is committed.
    const closing = site.send("POST", "log", CLOSE);
    const statuses = await Promise.all([1, 2, 3].map(() => site.status("POST", "log", TEXT, "x")));
    const closed = await closing;
    const read = await site.send("GET", "log");
    expect(statuses.filter((status) => status !== 409)).to.deep.equal(
      Array.from(await read.text(), () => 204),
    );
    expect([offsetOf(read), read.headers.get("stream-closed")]).to.deep.equal([offsetOf(closed), "true"]);
  });

  it("keeps the bytes of each JSON message", async () => {
    const site = new Site(node.client);
    const messages = [
      "12345678901234567890123",
      '"a,\\"]\\\\"',
      '{"b": [1, {"c": "}"}]}',
      "[]",
      "1.0",
      '"é"',
    ];
    await site.send("PUT", "log", JSON_TYPE, " [ ] ");
    const appended = await site.send("POST", "log", JSON_TYPE, ` [ ${messages.join(" ,\n")}\t]\n`);
    expect(offsetOf(appended)).to.match(/_0+7_/);
    for (const wrong of ["[]", "[1,]", "\ufeff1", Buffer.from([0x22, 0xff, 0x22])])
      expect(await site.status("POST", "log", JSON_TYPE, wrong)).to.equal(400);
    expect(await site.text("log")).to.equal(`[${messages.join(",")}]`);
  });

  it("answers 413 at the cluster's limits, without reading an endless body to its end", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", JSON_TYPE);
    let sent = 0;
    const body = new ReadableStream({ pull: (out) => out.enqueue(Buffer.alloc(((sent += 65_536), 65_536))) });
    const endless = new Request("http://localhost/log", {
      method: "POST",
      headers: JSON_TYPE,
      body,
      duplex: "half",
    });
    expect(await failureOf(site.streams.fetch(endless))).to.equal("413 TOO_LARGE");
    expect(sent).to.be.within(APPEND_BYTES_MAX, APPEND_BYTES_MAX + 3 * 65_536);
    const zeros = (count: number): string => JSON.stringify(Array.from({ length: count }, () => 0));
    expect(await site.status("POST", "log", JSON_TYPE, zeros(101))).to.equal(413);
    expect(await site.status("POST", "log", { ...JSON_TYPE, ...CLOSE }, zeros(100))).to.equal(204);
  });

  it("answers 507 when the cluster holds its maximum of streams, and leaves no path behind", async () => {
    const site = new Site(await (await startCluster({ nodes: 1, settings: { maxStreams: 1 } })).connect());
    expect(await site.status("PUT", "first")).to.equal(201);
    expect(await failureOf(site.send("PUT", "second"))).to.equal("507 TOO_MANY_STREAMS");
    expect(await site.status("HEAD", "second")).to.equal(404);
  });

  it("answers 504 for an unknown outcome, and 503 with retry-after for other transient errors", async () => {
    let code: ErrorCode = "OUTCOME_UNKNOWN";
    const txn = () => new Txn(() => Promise.reject(new RaftKvError(code, "n1 at 127.0.0.1:7401")));
    await new Site(node.client).send("PUT", "log", TEXT);
    const site = new Site(
      altered(node.client, () => ({ txn, election: (name: string) => node.client.election(name) })),
    );
    expect(await failureOf(site.send("POST", "log", TEXT, "x"))).to.equal("504 OUTCOME_UNKNOWN");
    for (code of ["UNAVAILABLE", "TIMEOUT", "OVERLOADED", "NO_SPACE"] as const) {
      const response = await site.send("POST", "log", TEXT, "x");
      expect([response.status, response.headers.get("retry-after")]).to.deep.equal([503, "1"]);
      expect(await response.text())
        .to.include(code)
        .and.not.include("7401");
    }
  });

  // The key gets 11,000 s, and a GET or POST renews it once less than 10,000 s are left. `touch` imitates that moment,
  // and itself raises the version to 2. A HEAD renews nothing.
  it("renews a sliding TTL once, and only after a tenth of it has passed", async () => {
    const site = new Site(node.client);
    const key = "http-streams/paths/log";
    // Returns the key's version, which each renewal raises, and its remaining TTL.
    const state = async () => [
      (await node.client.get(key))?.version,
      (await node.client.timeToLive(key))?.remainingMs,
    ];
    await site.send("PUT", "log", { ...TEXT, "stream-ttl": "10000" });
    await site.send("POST", "log", TEXT, "x");
    await site.text("log");
    expect((await state())[0]).to.equal(1);
    await node.client.touch(key, { ttlSeconds: 9_999 });
    await site.send("HEAD", "log");
    expect((await state())[0]).to.equal(2);
    await Promise.all([site.text("log"), site.text("log"), site.send("POST", "log", TEXT, "x")]);
    expect((await state())[0]).to.equal(3);
    await site.send("POST", "log", CLOSE);
    expect((await state())[1]).to.be.within(10_000_000, 11_000_001);
  });

  it("answers 404 for an expired path whose key still exists, and lets it be created again", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", { ...TEXT, "stream-expires-at": "2020-01-01T00:00:00Z" }, "old");
    expect(await site.status("GET", "log")).to.equal(404);
    await site.send("PUT", "log", { ...TEXT, "stream-expires-at": "9999-01-01T00:00:00Z" }, "old");
    const stored = await node.client.get("http-streams/paths/log");
    await node.client.put("http-streams/paths/log", stored?.text().replace('"9999-', '"2020-') ?? "");
    expect(await site.status("GET", "log")).to.equal(404);
    expect(await site.status("PUT", "log", TEXT, "new")).to.equal(201);
    expect(await site.text("log")).to.equal("new");
    await until("the expired streams are swept", async () => (await streamCount(node.client)) === 1);
  });

  it("sweeps away deleted, expired and orphaned streams, even after the sweeper has changed", async () => {
    await node.client.stream(`http-streams/records/${"0".repeat(32)}`).create();
    const first = new Site(node.client);
    await until("the unnamed stream is swept", async () => (await streamCount(node.client)) === 0);
    const second = new Site(node.client);
    for (const path of ["kept", "deleted", "expired"]) await first.send("PUT", path, TEXT, path);
    for (const path of ["deleted", "expired"]) await first.send("POST", path, producer(0, 0), "x");
    await first.streams.close();
    await second.send("DELETE", "deleted");
    await node.client.touch("http-streams/paths/expired", { ttlSeconds: 0.001 });
    await until("two streams are swept", async () => (await streamCount(node.client)) === 1);
    expect(await keysOf(node.client)).to.deep.equal(["http-streams/paths/kept"]);
    expect(await second.text("kept")).to.equal("kept");
  });

  it("hands a stream that a rate keeps it from removing to the next sweeper", async () => {
    await node.client.stream("http-streams/records/unnamed").create();
    let isRefused = false;
    const refuse = (): Promise<never> => {
      isRefused = true;
      return Promise.reject(new RaftKvError("QUOTA_EXCEEDED", "a rate", { retryAfterMs: 1_000 }));
    };
    void new Site(altered(node.client, () => ({ delete: refuse })));
    await until("the first sweeper is refused", () => isRefused);
    void new Site(node.client);
    await until("the stream is swept", async () => (await streamCount(node.client)) === 0);
  });

  it("keeps sweeping after a failure, even a stream with too many keys for one range deletion", async () => {
    const own = node.client.namespace("http-streams/");
    // A range that contains a stream's records cannot be deleted.
    for (const name of ["records/stuck", "state/stuck/stream"])
      await own.stream(name).append([{ body: "x" }]);
    const warnings: string[] = [];
    const collect = ({ message }: Error): void => void warnings.push(message);
    process.on("warning", collect);
    closeWithTest({ close: async () => void process.off("warning", collect) });
    const site = new Site(node.client);
    await until("the sweeper warns", () => warnings.some((text) => text.includes("stream stuck could not")));
    const [id = ""] = offsetOf(await site.send("PUT", "busy", TEXT)).split("_");
    await Promise.all(Array.from({ length: 201 }, (_, n) => own.put(`state/${id}/producers/${n}`, "{}")));
    await site.send("DELETE", "busy");
    await until("the stream is swept", async () => (await own.stream(`records/${id}`).info()) === null);
    expect(await own.count({ prefix: `state/${id}/` })).to.equal(0);
  });
});

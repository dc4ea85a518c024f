import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { connect } from "node:net";
import { expect } from "chai";
import type { Client, StreamReadOptions } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { CLOSE, Site, TEXT, altered, failureOf, listen, offsetOf, oneNode } from "./support.js";

/** Wraps a client to count the stream reads that it starts with `follow`. */
function countingFollowers(client: Client) {
  let followers = 0;
  const wrapped = altered(client, (real) => ({
    stream(name: string) {
      const stream = real.stream(name);
      const read = stream.read.bind(stream);
      return Object.assign(stream, {
        read(options: StreamReadOptions) {
          if (options.follow === true) followers += 1;
          return read(options);
        },
      });
    },
  }));
  return { client: wrapped, followers: () => followers };
}

// A `Site` is one handler. `follow` collects its server-sent events: "data" events have the messages, and "control"
// events the next offset. The offset -1 is a stream's start, and a POST with `CLOSE` ends the stream for good.
describe("durableStreams: reads", () => {
  const node = oneNode();

  it("answers 410 for an offset of an earlier stream at the path, or beyond the tail", async () => {
    const site = new Site(node.client);
    const old = offsetOf(await site.send("PUT", "log", TEXT));
    await site.send("DELETE", "log");
    const tail = offsetOf(await site.send("PUT", "log", TEXT, "new"));
    // An offset has a sequence number. The first message has 1, so the tail is 2 here.
    for (const offset of [old, tail.replace(/2(?=_\d+$)/, "3")]) {
      for (const live of ["", "&live=sse", "&live=long-poll"])
        expect(await failureOf(site.send("GET", `log?offset=${offset}${live}`))).to.equal("410 OFFSET_GONE");
    }
    expect(await site.status("GET", `log?offset=${tail.replace(/2(?=_\d+$)/, "0")}`)).to.equal(400);
  });

  it("gives each place one offset, which sorts, and takes it with its own timestamp or without any", async () => {
    const site = new Site(node.client);
    const offsets = [offsetOf(await site.send("PUT", "log", TEXT))];
    const events = await site.follow("log");
    for (const body of ["a", "b"]) offsets.push(offsetOf(await site.send("POST", "log", TEXT, body)));
    await until("the clock has moved on", () => Date.now() > Number(offsets[2]?.split("_")[2]) + 5);
    for (const method of ["GET", "POST", "HEAD", "GET"])
      expect(offsetOf(await site.send(method, "log", CLOSE)), method).to.equal(offsets[2]);
    await until("the events have ended", () => events.hasEnded);
    expect(events.payloads("control").at(-1)).to.contain(offsets[2]);
    expect(offsets.toSorted()).to.deep.equal(offsets);
    // The first handler has the records in its memory, and the second reads them from the cluster.
    for (const reader of [site, new Site(node.client)])
      for (const [at, offset] of offsets.entries()) {
        const bare = offset.replace(/_\d+$/, "");
        for (const given of [offset, bare])
          expect(await reader.text(`log?offset=${given}`)).to.equal("ab".slice(at));
        expect(await failureOf(reader.send("GET", `log?offset=${bare}_1`))).to.equal("410 OFFSET_GONE");
      }
  });

  it("reads a long stream in pages, and reports the closure only on the last", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", TEXT);
    for (const letter of "abcd") await site.send("POST", "log", TEXT, letter.repeat(512 * 1024));
    const tail = offsetOf(await site.send("POST", "log", CLOSE));
    const first = await site.send("GET", "log");
    const last = await site.send("GET", `log?offset=${offsetOf(first)}`);
    const summary = async (page: Response) => ({
      letters: [...new Set(await page.text())].join(""),
      upToDate: page.headers.get("stream-up-to-date"),
      closed: page.headers.get("stream-closed"),
    });
    expect(await summary(first)).to.deep.equal({ letters: "ab", upToDate: null, closed: null });
    expect(await summary(last)).to.deep.equal({ letters: "cd", upToDate: "true", closed: "true" });
    expect(offsetOf(last)).to.equal(tail);
  });

  it("changes the ETag when the stream is closed", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", TEXT, "x");
    const cached = { "if-none-match": (await site.send("GET", "log")).headers.get("etag") ?? "" };
    expect(await site.status("GET", "log", cached)).to.equal(304);
    await site.send("POST", "log", CLOSE);
    expect(await site.status("GET", "log", cached)).to.equal(200);
  });

  it("serves all live readers from one stream read, and ends them when another handler closes it", async () => {
    const counting = countingFollowers(node.client);
    const [writer, site] = [new Site(node.client), new Site(counting.client, { idleMs: 3_600_000 })];
    await writer.send("PUT", "log", TEXT, "a");
    const readers = await Promise.all([1, 2, 3].map(() => site.follow("log")));
    const tail = offsetOf(await writer.send("POST", "log", TEXT, "b"));
    const poll = site.send("GET", `log?live=long-poll&offset=${tail}`);
    await until("the readers have both messages", () => readers.every(({ text }) => text === "ab"));
    await writer.send("POST", "log", CLOSE);
    await until("the readers end", () => readers.every(({ hasEnded }) => hasEnded));
    for (const reader of readers) {
      expect(reader.payloads("data")).to.deep.equal(["a", "b"]);
      expect(reader.payloads("control").at(-1)).to.include(tail).and.include('"streamClosed":true');
    }
    expect([(await poll).status, (await poll).headers.get("stream-closed")]).to.deep.equal([204, "true"]);
    expect(counting.followers()).to.equal(1);
  });

  it("keeps text intact in events: line breaks, leading spaces and split characters", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", TEXT, " a\r\revent: control\r\ndata:{}\n\n  b\0");
    const reader = await site.follow("log");
    for (const byte of Buffer.from("😀é")) await site.send("POST", "log", TEXT, Uint8Array.of(byte));
    await site.send("POST", "log", CLOSE);
    await until("the reader ends", () => reader.hasEnded);
    expect(reader.text).to.equal(" a\n\nevent: control\ndata:{}\n\n  b\0😀é");
    expect(reader.payloads("control")).to.not.include("{}");
  });

  it("delays half a character across TTL checks, and drops it when the connection ends", async () => {
    const site = new Site(node.client, { idleMs: 3_600_000 });
    await site.send("PUT", "log", TEXT);
    // With this value, a reader checks the path every 10 ms, but the key never expires.
    const key = "http-streams/paths/log";
    const value = JSON.parse((await node.client.get(key))?.text() ?? "") as object;
    await node.client.put(key, JSON.stringify({ ...value, ttlSeconds: 0.02 }));
    const reader = await site.follow("log");
    // The bytes are "€" in two parts, and the start of a character that never ends.
    for (const bytes of [[0xe2, 0x82], [0xac], [0xe2]]) {
      await site.send("POST", "log", TEXT, Uint8Array.from(bytes));
      const from = reader.raw.length;
      await until("three waits time out", () => reader.raw.slice(from).split(": keep-alive").length > 3);
    }
    await site.streams.close();
    await until("the reader ends", () => reader.hasEnded);
    expect(reader.payloads("data")).to.deep.equal(["€"]);
  });

  it("sends a character that is never completed after idleMs", async () => {
    const site = new Site(node.client, { idleMs: 250 });
    await site.send("PUT", "log", TEXT, Buffer.from("café", "latin1"));
    const reader = await site.follow("log");
    await until("the text arrives", () => reader.text === "caf\ufffd");
  });

  it("resumes an EventSource at its last event's id", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", TEXT, "a");
    const id = /^id: (.*)$/m.exec((await site.follow("log")).raw)?.[1] ?? "";
    await site.send("POST", "log", TEXT, "b");
    expect((await site.follow("log", "-1", { "last-event-id": id })).text).to.equal("b");
  });

  it("sends idle readers a comment or a 204, and ends them when the path is deleted", async () => {
    const site = new Site(node.client, { idleMs: 250 });
    await site.send("PUT", "log", TEXT);
    const reader = await site.follow("log");
    expect(await site.status("GET", "log?live=long-poll&offset=now")).to.equal(204);
    await until("a comment arrives", () => reader.raw.includes("\n: keep-alive\n"));
    await site.send("DELETE", "log");
    await until("the reader ends", () => reader.hasEnded);
  });

  it("serves a slow reader without a gap after its records have left the shared cache", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", TEXT);
    const slow = await site.send("GET", "log?live=sse&offset=-1");
    const fast = await site.follow("log");
    for (const letter of "abcde") await site.send("POST", "log", TEXT, letter.repeat(400_000));
    await site.send("POST", "log", CLOSE);
    await until("the fast reader ends", () => fast.hasEnded);
    const letters = [...(await slow.text()).matchAll(/^data:([a-e]+)$/gm)].map(([, line]) => line).join("");
    expect(letters.length).to.equal(2_000_000);
    expect(letters === fast.text).to.equal(true);
  });

  it("disconnects a reader that accepts no data over fetch", async () => {
    const site = new Site(node.client, { idleMs: 10 });
    await site.send("PUT", "log", TEXT, "x".repeat(200_000));
    const { body } = await site.send("GET", "log?live=sse&offset=-1");
    expect(String(await body?.getReader().closed.catch((error: unknown) => error))).to.include("stalled");
  });

  it("disconnects a reader that accepts no data over node:http", async () => {
    const site = new Site(node.client, { idleMs: 10 });
    await site.send("PUT", "log", TEXT, "x".repeat(200_000));
    const responses: ServerResponse[] = [];
    const port = await listen((request, response) => {
      // A corked socket sends nothing, like one whose kernel buffer is full.
      Object.assign(request.socket, { uncork: () => {} }).cork();
      responses.push(response);
      site.streams.node(request, response);
    });
    const socket = connect(port, "127.0.0.1").resume();
    socket.write("GET /log?live=sse&offset=-1 HTTP/1.1\r\nhost: localhost\r\n\r\n");
    await once(socket, "close");
    expect(responses.map(({ writableEnded }) => writableEnded)).to.deep.equal([false]);
  });

  it("tells an EventSource when to reconnect, also in place of a 503", async () => {
    const site = new Site(node.client);
    const end = offsetOf(await site.send("PUT", "log", { ...TEXT, ...CLOSE }, "a"));
    expect((await site.follow("log")).raw).to.match(/^retry: 250\n\nevent: data/);
    expect((await site.follow("log", end)).raw).to.match(/^retry: 3000\n\nevent: control/);
    await site.streams.close();
    const again = { accept: "text/event-stream", "last-event-id": end };
    const response = await site.send("GET", "log?live=sse&offset=-1", again);
    expect([response.status, await response.text()]).to.deep.equal([200, "retry: 1000\n\n"]);
  });

  it("ends live reads on close(), and then answers 503", async () => {
    const site = new Site(node.client, { idleMs: 3_600_000 });
    await site.send("PUT", "log", TEXT);
    const poll = site.status("GET", "log?live=long-poll&offset=-1");
    const reader = await site.follow("log");
    await site.streams.close();
    await until("the reader ends", () => reader.hasEnded);
    expect([await poll, await site.status("GET", "log")]).to.deep.equal([503, 503]);
    expect(await node.client.count({ prefix: "http-streams/sweeper/" })).to.equal(0);
  });
});

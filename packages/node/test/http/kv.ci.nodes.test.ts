import { once } from "node:events";
import { request } from "node:http";
import { connect } from "node:net";
import { promisify } from "node:util";
import { del, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import type { Protocol } from "@raftkv/node";
import { expect } from "chai";

/** A protocol of an embedding program, whose pages happen to lie under /kv. */
const ownPages = (): Protocol => ({
  handler: {
    serveOwnHttp: ({ url }, response) => url === "/kv/own-page" && Boolean(response.end("own")),
    serveHttp: ({ url }, response) => url === "/kv/page" && Boolean(response.end("serveHttp")),
  },
});

describe("/kv", () => {
  let nodes: LocalNodes;
  let client: Client;
  before(async () => {
    nodes = await startCluster({
      nodes: 1,
      settings: { clientSilenceMs: 2_000 },
      parts: { protocols: [ownPages] },
    });
    client = await nodes.connect();
  });

  const address = () => nodes.option("n1").listenClient;
  /** Sends a request such as "GET /kv/a" with its path unchanged, which `fetch` would normalize. */
  async function ask(line: string, body: string | Buffer = "", headers: Record<string, string> = {}) {
    const [method, path] = line.split(" ");
    const [response] = await once(request({ ...address(), method, path, headers }).end(body), "response");
    const bytes = Buffer.concat(await response.toArray());
    return {
      status: response.statusCode as number,
      etag: response.headers.etag as string,
      type: response.headers["content-type"] as string,
      bytes,
      text: String(bytes),
    };
  }

  it("stores any bytes under any key, with the revision as ETag and an author", async () => {
    const [path, value] = ["/kv//a/../b+%20%FF%3F", Buffer.of(0, 255, 13, 10)];
    const key = Buffer.from("/a/../b+ \xff?", "latin1");
    const { etag } = await ask(`PUT ${path}`, value);
    expect(etag).to.equal(`"${(await client.get(key))?.modRevision}"`);
    expect(await ask(`GET ${path}`)).to.deep.include({ status: 200, etag, bytes: value });
    expect(await ask(`HEAD ${path}`)).to.include({ status: 200, etag, text: "" });
    expect(JSON.stringify(await client.history(key))).to.contain('"client":"http"');
    expect(await ask(`DELETE ${path}`)).to.include({ status: 200 });
    expect(await ask(`DELETE ${path}`)).to.include({ status: 404 });
    expect(await ask(`GET ${path}`)).to.include({ status: 404 });
  });

  it("names the charset of a value only if it is UTF-8", async () => {
    await ask("PUT /kv/text", "£");
    await ask("PUT /kv/latin1", Buffer.of(0xa3));
    expect(await ask("GET /kv/text")).to.include({ type: "application/octet-stream; charset=utf-8" });
    expect(await ask("GET /kv/latin1")).to.include({ type: "application/octet-stream" });
  });

  it("gives a list a tag that follows all of its pages, and nothing outside it", async () => {
    for (const key of ["tag/a", "tag/b", "tag/c"]) await client.put(key, "v");
    const line = "GET /kv/tag/?prefix&limit=1";
    const tags = [(await ask(line)).etag];
    await client.put("tag0", "outside");
    expect(await ask(line)).to.include({ etag: tags[0] });
    for (const change of [
      () => client.delete("tag/b"),
      () => client.put("tag/c", "v"),
      () => client.txn().then(del("tag/c"), put("tag/d", "v")).commit(),
      () => client.delete({ prefix: "tag/" }),
    ]) {
      const headers = { "if-none-match": tags.join(", ") };
      expect(await ask(line, "", headers)).to.include({ status: 304, etag: tags.at(-1) });
      await change();
      const { etag, status } = await ask(line, "", headers);
      expect(status).to.equal(200);
      tags.push(etag);
    }
  });

  it("tags a list of more than ten pages only for a request that uses tags", async () => {
    const puts = Array.from({ length: 11 }, (_, at) => put(`long/${at}`, ""));
    const { revision } = await client
      .txn()
      .then(...puts)
      .commit();
    const [line, etag] = ["GET /kv/long/?prefix&limit=1", `W/"11-${revision}"`];
    expect(await ask(line)).to.include({ etag: undefined });
    expect(await ask(`${line}&wait=30s`)).to.include({ status: 200, etag });
    expect(await ask(line, "", { "if-none-match": '""' })).to.include({ status: 200, etag });
  });

  // A row has If-Match and If-None-Match, where R stands for the present key's revision, and the expected statuses.
  for (const { match, noneMatch, get, putPresent, putAbsent } of [
    { match: '"R"', noneMatch: null, get: 200, putPresent: 200, putAbsent: 412 },
    { match: "R", noneMatch: null, get: 200, putPresent: 200, putAbsent: 412 },
    { match: '"1", "R"', noneMatch: null, get: 200, putPresent: 200, putAbsent: 412 },
    { match: '"0"', noneMatch: null, get: 412, putPresent: 412, putAbsent: 412 },
    { match: 'W/"R"', noneMatch: null, get: 412, putPresent: 412, putAbsent: 412 },
    { match: "*", noneMatch: null, get: 200, putPresent: 200, putAbsent: 412 },
    { match: "", noneMatch: null, get: 400, putPresent: 400, putAbsent: 400 },
    { match: null, noneMatch: "*", get: 304, putPresent: 412, putAbsent: 201 },
    { match: null, noneMatch: '"*"', get: 400, putPresent: 400, putAbsent: 400 },
    { match: null, noneMatch: '"1", W/"R"', get: 304, putPresent: 412, putAbsent: 200 },
    { match: null, noneMatch: '""', get: 200, putPresent: 200, putAbsent: 200 },
    { match: '""', noneMatch: null, get: 412, putPresent: 412, putAbsent: 412 },
    { match: null, noneMatch: '"other"', get: 200, putPresent: 200, putAbsent: 200 },
    { match: '"R"', noneMatch: '"R"', get: 304, putPresent: 412, putAbsent: 412 },
    { match: "*", noneMatch: '"1"', get: 200, putPresent: 200, putAbsent: 412 },
  ])
    it(`obeys If-Match ${match} with If-None-Match ${noneMatch}`, async () => {
      await client.delete("absent");
      const { revision } = await client.put("present", "old");
      const headers: Record<string, string> = {};
      if (match !== null) headers["if-match"] = match.replace("R", String(revision));
      if (noneMatch !== null) headers["if-none-match"] = noneMatch.replace("R", String(revision));

      expect(await ask("GET /kv/present", "", headers)).to.include({ status: get });
      // A DELETE is refused just as a PUT is.
      if (putPresent !== 200)
        expect(await ask("DELETE /kv/present", "", headers)).to.include({ status: putPresent });
      for (const [key, status] of Object.entries({ present: putPresent, absent: putAbsent })) {
        expect(await ask(`PUT /kv/${key}`, "new", headers), key).to.include({ status });
        const isWritten = (await client.get(key))?.text() === "new";
        expect(isWritten, key).to.equal(status < 300);
      }
    });

  it("lets a key with a ttl expire, and takes a bare number for seconds", async () => {
    for (const path of ["long?ttl=600", "short?ttl=700ms"])
      expect(await ask(`PUT /kv/${path}`)).to.include({ status: 200 });
    await until("the key has expired", async () => (await client.get("short")) === null);
    expect(await client.get("long")).not.to.equal(null);
  });

  it("lists a prefix in pages of one revision", async () => {
    for (const key of ["list", "list0", "list/a", "list/b &+", "list/b &+\0", "list/ü"])
      await client.put(key, "v");
    await client.put(Buffer.from("list/\xff", "latin1"), Buffer.of(255));
    const pages = [];
    let next: string | null = "/kv/list/?prefix&limit=2";
    while (next !== null) {
      const { text }: { text: string } = await ask(`GET ${next}`);
      const page = JSON.parse(text) as { entries: Record<string, string>[]; next: string | null };
      // The last entry is not UTF-8, so it has no `key`, and its value of 255 comes in Base64.
      pages.push(page.entries.map((entry) => entry["key"] ?? entry["valueBase64"]));
      next = page.next;
      // The second page must still show this key.
      await client.delete("list/ü");
    }
    expect(pages).to.deep.equal([["list/a", "list/b &+"], ["list/b &+\0", "list/ü"], ["/w=="]]);
    expect((await ask("GET /kv/?prefix")).text).to.contain('"list0"');
  });

  it("refuses what it does not understand, and changes nothing", async () => {
    const { revision } = await client.put("kept", "v");
    const wrong = [
      "PUT /kv/",
      "PUT /kv/100%",
      "PUT /kv/k?tll=1s",
      "PUT /kv/k?ttl=",
      "PUT /kv/k?ttl=0",
      "PUT /kv/k?ttl=1s&ttl=2s",
      "DELETE /kv/kept?prefix",
      "GET /kv/kept?raw",
      "GET /kv?prefix=k",
      "GET /kv/k?prefix&limit=0",
      "GET /kv/k?prefix&from=a",
      "GET /kv/k?wait",
      "GET /kv/k?wait=2h",
      "GET /kv/k?wait=-1",
      "GET /kv/k?prefix&revision=1&wait=1s",
      "GET /kv/k?consistency=stale",
      "PUT /kv/k?wait=1s",
    ];
    for (const line of wrong) expect((await ask(line)).text, line).to.contain("INVALID_ARGUMENT");
    expect(await ask("POST /kv/k")).to.include({ status: 405 });
    expect(await ask("PUT /kv/k", "x", { "content-encoding": "gzip" })).to.include({ status: 400 });
    for (const headers of [{}, { "transfer-encoding": "chunked" }])
      expect(await ask("PUT /kv/k", Buffer.alloc(2_000_000), headers)).to.include({ status: 413 });
    expect(await nodes.status("n1")).to.include({ revision });
  });

  it("stores no body that is cut off or stalls, and closes its connection (C7)", async () => {
    // `end` cuts the body off after four of its nine bytes, and `write` leaves it stalled there.
    for (const how of ["end", "write"] as const) {
      const socket = connect(address())
        .on("error", () => undefined)
        .resume();
      socket[how]("PUT /kv/cut HTTP/1.1\r\nhost: a\r\ncontent-length: 9\r\n\r\nhalf");
      await until("the node has closed it", () => socket.destroyed);
    }
    expect(await client.get("cut")).to.equal(null);
  });

  // A row has the request line, a further header, and whether the body is sent in chunks.
  for (const [status, line, header, isChunked] of [
    [413, "PUT /kv/big", "accept: */*", false],
    [413, "PUT /kv/big", "expect: 100-continue", false],
    [413, "PUT /kv/big", "accept: */*", true],
    [400, "PUT /kv/big?tll=1", "accept: */*", true],
    [403, "PUT /kv/big", "origin: https://other.test", false],
    [405, "POST /kv/big", "accept: */*", false],
    [405, "PUT /health", "accept: */*", false],
  ] as const)
    it(`lets an upload finish after its ${status}: ${line}, ${header}, chunked: ${isChunked}`, async () => {
      const socket = connect({ ...address(), allowHalfOpen: true });
      let answer = "";
      socket.on("data", (bytes) => (answer += String(bytes))).on("error", () => undefined);
      const send = (text: string) => promisify<string, void>(socket.write.bind(socket))(text);
      const piece = "x".repeat(2 ** 21);
      const framed = isChunked ? `200000\r\n${piece}\r\n` : piece;
      const length = isChunked ? "transfer-encoding: chunked" : `content-length: ${5 * piece.length}`;
      await send(
        `${line} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n${header}\r\n${length}\r\n\r\n${framed}`,
      );
      await until("the answer has come", () => socket.readableEnded);
      expect(answer).to.include(`HTTP/1.1 ${status} `);
      for (let count = 0; count < 4; count += 1) await send(framed);
      socket.end(isChunked ? "0\r\n\r\n" : "");
      expect(await once(socket, "close")).to.deep.equal([false]);
    });

  it("cuts a refused upload that never ends (C7)", async () => {
    const socket = connect({ ...address(), allowHalfOpen: true }).on("error", () => undefined);
    socket.resume().write("PUT /kv/big HTTP/1.1\r\nhost: a\r\ncontent-length: 999999999999\r\n\r\n");
    await until("the node has closed it", () => {
      socket.write("more");
      return socket.destroyed;
    });
  });

  it("closes the connection without a status or a write if garbage follows the body (C1)", async () => {
    const socket = connect(address());
    // "üü" has four bytes, two more than announced.
    socket.write("PUT /kv/short HTTP/1.1\r\nhost: a\r\ncontent-length: 2\r\n\r\nüü");
    expect(await socket.toArray().catch(() => [])).to.deep.equal([]);
    expect(await client.get("short")).to.equal(null);
  });

  it("runs pipelined requests in order", async () => {
    const socket = connect(address());
    const put = "PUT /kv/piped HTTP/1.1\r\nhost: a\r\ncontent-length: 3\r\n\r\nnew";
    const get = "GET /kv/piped HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n";
    socket.write(put + get);
    expect((await socket.toArray()).join("")).to.match(/\r\nnew$/);
  });

  it("does not shadow an embedding program's pages under /kv", async () => {
    expect((await ask("GET /kv/own-page")).text).to.equal("own");
    expect((await ask("GET /kv/page")).text).to.equal("serveHttp");
  });
});

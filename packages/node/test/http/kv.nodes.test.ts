import { once } from "node:events";
import { request } from "node:http";
import { connect } from "node:net";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import type { Protocol } from "@raftkv/node";
import { expect } from "chai";

/** A protocol of an embedding program, whose pages happen to lie under /kv. */
const ownPages = (): Protocol => ({
  handler: {
    ownPage: ({ url }, response) => url === "/kv/own-page" && Boolean(response.end("own")),
    page: ({ url }, response) => url === "/kv/page" && Boolean(response.end("page")),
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
    for (const status of [200, 404]) expect(await ask(`DELETE ${path}`)).to.include({ status });
    expect(await ask(`GET ${path}`)).to.include({ status: 404 });
  });

  // The columns are If-Match, If-None-Match, the status of a GET, and those of a PUT of a present and an absent key. R
  // stands for the present key's revision.
  for (const [match, noneMatch, get, present, absent] of [
    ['"R"', null, 200, 200, 412],
    ["R", null, 200, 200, 412],
    ['"1", "R"', null, 200, 200, 412],
    ['"0"', null, 412, 412, 412],
    ['W/"R"', null, 412, 412, 412],
    ["*", null, 200, 200, 412],
    ["", null, 400, 400, 400],
    [null, "*", 304, 412, 201],
    [null, '"*"', 400, 400, 400],
    [null, '"1", W/"R"', 304, 412, 200],
    [null, '"other"', 200, 200, 200],
    ['"R"', '"R"', 304, 412, 412],
    ["*", '"1"', 200, 200, 412],
  ] as const)
    it(`obeys If-Match ${match} with If-None-Match ${noneMatch}`, async () => {
      await client.delete("absent");
      const { revision } = await client.put("present", "old");
      const given = Object.entries({ "if-match": match, "if-none-match": noneMatch }).filter(
        ([, tags]) => tags !== null,
      );
      const headers = Object.fromEntries(
        given.map(([name, tags]) => [name, String(tags).replace("R", String(revision))]),
      );
      expect(await ask("GET /kv/present", "", headers)).to.include({ status: get });
      if (present !== 200)
        expect(await ask("DELETE /kv/present", "", headers)).to.include({ status: present });
      for (const [key, status] of Object.entries({ present, absent })) {
        expect(await ask(`PUT /kv/${key}`, "new", headers), key).to.include({ status });
        expect((await client.get(key))?.text() === "new", key).to.equal(status < 300);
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
    for (let next = "/kv/list/?prefix&limit=2"; next !== null; await client.delete("list/ü")) {
      const page = JSON.parse((await ask(`GET ${next}`)).text);
      pages.push(page.entries.map((entry: Record<string, string>) => entry["key"] ?? entry["valueBase64"]));
      ({ next } = page);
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
    ];
    for (const line of wrong) expect((await ask(line)).text, line).to.contain("INVALID_ARGUMENT");
    expect(await ask("POST /kv/k")).to.include({ status: 405 });
    expect(await ask("PUT /kv/k", "x", { "content-encoding": "gzip" })).to.include({ status: 400 });
    for (const headers of [{}, { "transfer-encoding": "chunked" }])
      expect(await ask("PUT /kv/k", Buffer.alloc(2_000_000), headers)).to.include({ status: 413 });
    expect(await nodes.status("n1")).to.include({ revision });
  });

  it("stores no body that is cut off or stalls, and closes its connection (C7)", async () => {
    for (const how of ["end", "write"] as const) {
      const socket = connect(address())
        .on("error", () => undefined)
        .resume();
      socket[how]("PUT /kv/cut HTTP/1.1\r\nhost: a\r\ncontent-length: 9\r\n\r\nhalf");
      await until("the node has closed it", () => socket.destroyed);
    }
    expect(await client.get("cut")).to.equal(null);
  });

  it("closes the connection without a status or a write if garbage follows the body (C1)", async () => {
    const socket = connect(address());
    socket.write("PUT /kv/short HTTP/1.1\r\nhost: a\r\ncontent-length: 2\r\n\r\nüü");
    expect([await socket.toArray().catch(() => []), await client.get("short")]).to.deep.equal([[], null]);
  });

  it("runs pipelined requests in order", async () => {
    const socket = connect(address());
    socket.write(
      "PUT /kv/piped HTTP/1.1\r\nhost: a\r\ncontent-length: 3\r\n\r\nnewGET /kv/piped HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n",
    );
    expect((await socket.toArray()).join("")).to.match(/\r\nnew$/);
  });

  it("does not shadow an embedding program's pages under /kv", async () => {
    expect([(await ask("GET /kv/own-page")).text, (await ask("GET /kv/page")).text]).to.deep.equal([
      "own",
      "page",
    ]);
  });
});

// A "page" is one of the node's own HTTP endpoints, such as /metrics or /livez.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { get } from "node:http";
import type { IncomingMessage } from "node:http";
import { connect } from "node:http2";
import type { ClientHttp2Session, IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http2";
import { createInterface } from "node:readline";
import { buffer, text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import type { TLSSocket } from "node:tls";
import { fileURLToPath } from "node:url";
import { connect as connectClient } from "@raftkv/client";
import { ALARM_ACTION, ALARM_TYPE, KV, Maintenance, Watch, encode, etcdApi } from "@raftkv/etcd";
import { closeWithTest, metricOf, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import type { Protocol, ProtocolHandler, Service } from "@raftkv/node";
import { expect } from "chai";
import { begin, call, outcomeOf, prefixed } from "./support/node-http2.js";

const pem = (name: string): string =>
  fileURLToPath(new URL(`../../../../tests/certificates/${name}.pem`, import.meta.url));
const TLS = {
  certFile: pem("server"),
  keyFile: pem("server-key"),
  trustedCaFile: pem("ca"),
  clientCertAuth: "true",
};
const WITHOUT_CERTIFICATE = { ca: readFileSync(pem("ca")) };
const WITH_CERTIFICATE = {
  ...WITHOUT_CERTIFICATE,
  cert: readFileSync(pem("client")),
  key: readFileSync(pem("client-key")),
};
const [SETTINGS, GOAWAY] = [4, 7];
const base64 = (value: string | Buffer): string => Buffer.from(value).toString("base64");

/** Offers both protocols, as curl, kubelet and Traefik do. */
async function offerBoth(cluster: LocalNodes, tls: object = WITH_CERTIFICATE): Promise<TLSSocket> {
  const socket = connectTls({
    ...cluster.option("n1").listenClient,
    ...tls,
    ALPNProtocols: ["h2", "http/1.1"],
  });
  closeWithTest({ close: () => socket.destroy() });
  await once(socket, "secureConnect");
  return socket;
}

async function sessionOf(cluster: LocalNodes, tls?: object): Promise<ClientHttp2Session> {
  const socket = await offerBoth(cluster, tls);
  expect(socket.alpnProtocol).to.equal("h2");
  return connect("https://n1", { createConnection: () => socket }).on("error", () => undefined);
}

/** Returns the status and the body. A request with a body is a POST. */
async function ask(
  session: ClientHttp2Session,
  path: string,
  body?: string,
  more: OutgoingHttpHeaders = {},
): Promise<string> {
  const post = body === undefined ? {} : { ":method": "POST", "content-length": body.length };
  const stream = session.request({ ":path": path, ...post, ...more });
  if (body !== undefined) stream.end(body);
  const [headers] = (await once(stream, "response")) as [IncomingHttpHeaders];
  return `${String(headers[":status"])} ${await text(stream)}`;
}

describe("a node with mutual TLS, whose clients offer both HTTP/2 and HTTP/1.1 (E6)", () => {
  let cluster: LocalNodes;
  let plain: string;
  const probe = async (path: string): Promise<string> => {
    const [host, port] = plain.split(":");
    const [response] = (await once(get({ host, port, path, agent: false }), "response")) as [IncomingMessage];
    return `${String(response.statusCode)} ${await text(response)}`;
  };

  before(async () => {
    plain = `127.0.0.1:${String((await freePorts(1))[0])}`;
    const settings = { ...TLS, listenMetrics: plain, maxConnections: 4 };
    cluster = await planCluster({ nodes: 1, settings, parts: { protocols: [etcdApi] } });
    await cluster.start("n1");
  });
  beforeEach(() =>
    until("no client is left", async () => (await metricOf(plain, "raftkv_client_connections")) === 0),
  );

  it("serves gRPC, JSON and pages over one connection, and a native client on the same port", async () => {
    const session = await sessionOf(cluster);
    const value = base64(Buffer.alloc(600_000, "v"));
    expect(await ask(session, "/v3/kv/put", JSON.stringify({ key: base64("large"), value }))).to.match(
      /^200 /,
    );
    const { responses } = await call(session, KV.Range, { key: Buffer.from("large") });
    expect(responses[0]?.kvs[0]?.value).to.have.length(600_000);
    const range = JSON.stringify({ key: base64("l"), range_end: base64("m") });
    expect((await ask(session, "/v3/kv/range", range)).includes(`"value":"${value}"`)).to.equal(true);
    const pages = await Promise.all(Array.from({ length: 20 }, () => ask(session, "/ready")));
    expect(new Set(pages)).to.deep.equal(new Set(['200 {"status":"ready"}\n']));
    expect(await ask(session, "/metrics")).to.match(/^200 [^]*raftkv_connections_waiting\S* [01]\n/);
    expect(await ask(session, "/health", undefined, { ":method": "HEAD" })).to.equal("200 ");
    const snapshot = await buffer(session.request({ ":path": "/v1/snapshot" }));
    expect(snapshot.length).to.be.above(1_000);
    const client = closeWithTest(
      await connectClient({ endpoints: [cluster.endpoint("n1")], tls: WITH_CERTIFICATE }),
    );
    expect(await client.get("large")).to.not.equal(null);
  });

  it("refuses over HTTP/2 what it refuses over HTTP/1.1", async () => {
    const session = await sessionOf(cluster);
    const answers = [
      await ask(session, "/v3/kv/put", "{}", { origin: "https://example.org" }),
      await ask(session, "/v1/admin/checkpoint", "", { origin: "https://example.org" }),
      await ask(session, "/v3/nothing", "{}"),
      await ask(session, "/nothing"),
      await ask(session, "/v3/kv/put"),
      await ask(session, "/v3/kv/put", "{"),
      await ask(await sessionOf(cluster, WITHOUT_CERTIFICATE), "/metrics"),
      await ask(await sessionOf(cluster, WITHOUT_CERTIFICATE), "/v3/kv/range", '{"key":"YQ=="}'),
    ];
    expect(answers.map((answer) => answer.slice(0, 3)).join(" ")).to.equal("403 403 404 404 405 400 403 403");
  });

  it("reads a long request to its end before it refuses it", async () => {
    const body = Buffer.alloc(5_000_000, " ").fill("{", 0, 1);
    const headers = { ":method": "POST", ":path": "/v3/kv/put", "content-length": body.length };
    const stream = (await sessionOf(cluster)).request(headers).end(body);
    await once(stream, "response");
    expect(stream.writableLength).to.equal(0);
    expect(await text(stream)).to.include("larger than max");
  });

  it("streams a watch as JSON, and ends it when its stream is reset", async () => {
    const session = await sessionOf(cluster);
    const stream = session.request({ ":method": "POST", ":path": "/v3/watch" });
    const lines = createInterface(stream)[Symbol.asyncIterator]();
    for (const key of ["first", "second"]) {
      stream.write(JSON.stringify({ create_request: { key: base64(key) } }));
      expect((await lines.next()).value).to.include('"created":true');
    }
    await call(session, KV.Put, { key: Buffer.from("second") });
    expect((await lines.next()).value).to.include(base64("second"));
    stream.on("error", () => undefined).close(8);
    await until("the watches have ended", async () => (await metricOf(plain, "raftkv_watches")) === 0);
  });

  it("refuses JSON that sets two members of a oneof, at any depth", async () => {
    const session = await sessionOf(cluster);
    const key = base64("key");
    const requests = [
      [
        "kv/txn",
        { failure: [{ request_txn: { success: [{ requestPut: { key }, request_range: { key } }] } }] },
      ],
      ["kv/txn", { success: [{ requestPut: { key }, request_put: { key } }] }],
      ["kv/txn", { compare: [{ key, version: 0, value: key }] }],
      ["watch", { create_request: { key }, progress_request: {} }],
    ] as const;
    for (const [path, request] of requests)
      expect(await ask(session, `/v3/${path}`, JSON.stringify(request))).to.match(/^400 .*only one of them/);
    const oneIsNull = { success: [{ request_put: null, request_range: { key } }] };
    expect(await ask(session, "/v3/kv/txn", JSON.stringify(oneIsNull))).to.match(/^200 /);
  });

  it("answers a probe over HTTP/1.1 when it has no room for another client", async () => {
    for (let clients = 0; clients < 4; clients += 1) await ask(await sessionOf(cluster), "/livez");
    const socket = await offerBoth(cluster);
    socket.write("GET /livez HTTP/1.1\r\nhost: n1\r\nconnection: close\r\n\r\n");
    expect(await text(socket)).to.match(/^HTTP\/1.1 200 /);
  });

  it("sends GOAWAY with last stream 0 if maxConnections is reached during the handshake", async () => {
    const socket = await offerBoth(cluster);
    for (let clients = 0; clients < 4; clients += 1) await ask(await sessionOf(cluster), "/livez");
    socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    const frames = await buffer(socket);
    // A frame's header has 9 bytes, with the type at offset 3. The SETTINGS frame has no payload.
    const [first, second, lastStream] = [frames[3], frames[12], frames.readUInt32BE(18)];
    expect({ first, second, lastStream }).to.deep.equal({ first: SETTINGS, second: GOAWAY, lastStream: 0 });
  });

  it("has only the metrics and the probes at --listen-metrics", async () => {
    const served = ["/metrics", "/health", "/ready", "/livez", "/readyz/non_learner"];
    const others = [
      "/v1/snapshot",
      "/v1/status",
      "/v3/kv/range",
      "/readyz/../v1/snapshot",
      "/livez/non_learner",
    ];
    const statuses = await Promise.all(
      [...served, ...others].map(async (path) => (await probe(path)).slice(0, 3)),
    );
    expect(statuses).to.deep.equal([...served.map(() => "200"), ...others.map(() => "404")]);
  });

  it("is ready under NOSPACE, and alive under CORRUPT, as etcd is", async () => {
    const session = await sessionOf(cluster);
    const raise = (alarm: number) =>
      call(session, Maintenance.Alarm, { action: ALARM_ACTION.ACTIVATE, alarm, memberID: 1 });
    const others = "[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\n";
    await raise(ALARM_TYPE.NOSPACE);
    expect(await probe("/readyz?verbose")).to.equal(`200 [+]data_corruption ok\n${others}ok\n`);
    await raise(ALARM_TYPE.CORRUPT);
    expect(await probe("/readyz")).to.equal(
      `503 [-]data_corruption failed: alarm activated: CORRUPT\n${others}\n`,
    );
    for (const path of [
      "/livez",
      "/readyz/linearizable_read",
      "/readyz?exclude=data_corruption",
      "/readyz?exclude=CORRUPT",
    ])
      expect(await probe(path), path).to.equal("200 ok\n");
  });
});

describe("a node whose cluster has not formed", () => {
  it("answers a probe over HTTP/2 at once, while it lets clients of gRPC wait", async () => {
    const settings = { ...TLS, requestTimeoutMs: 3_600_000 };
    const cluster = await planCluster({ nodes: 2, settings, parts: { protocols: [etcdApi] } });
    await cluster.launch("n1");
    const session = await sessionOf(cluster);
    expect(await ask(session, "/livez")).to.equal("200 ok\n");
    expect(await ask(session, "/readyz")).to.match(/^503 [^]*\[-\]serializable_read failed/);
    const key = Buffer.from("early");
    const put = call(session, KV.Put, { key });
    const watch = begin(session, Watch.Watch);
    watch.write(prefixed(encode(Watch.Watch.request, { create_request: { key } })));
    const watched = outcomeOf(watch, Watch.Watch);
    const hasAnswer = once(watch, "response");
    // The page follows on the same connection, so the node has seen both calls by its end.
    expect(await ask(session, "/livez")).to.equal("200 ok\n");
    await cluster.launch("n2");
    expect(await put).to.include({ code: 0 });
    await hasAnswer;
    await cluster.stop("n1");
    expect((await watched).responses[0]).to.include({ created: true, canceled: false });
  });
});

describe("a node that has begun a planned stop", () => {
  it("serves probes, JSON and a proxy's gRPC over new connections that offer both versions of HTTP", async () => {
    let entrance: unknown;
    const protocol = (node: Service): Protocol => {
      const api = etcdApi(node);
      const handler = api.handler as ProtocolHandler;
      const serve = handler.connect?.bind(handler);
      handler.connect = (socket, head, host, refusal) => {
        entrance = host;
        serve?.(socket, head, host, refusal);
      };
      return api;
    };
    const cluster = await planCluster({ nodes: 1, settings: TLS, parts: { protocols: [protocol] } });
    await cluster.start("n1");
    await ask(await sessionOf(cluster), "/livez");
    // Only the first step of a stop is taken, since a whole one would be over before the next connection.
    await (entrance as { drain(mayAnswer: () => boolean): Promise<void> }).drain(() => false);
    const session = await sessionOf(cluster);
    expect(await ask(session, "/livez")).to.equal("200 ok\n");
    expect(await ask(session, "/v3/kv/put", '{"key":"YQ=="}')).to.match(/^200 /);
    expect(await call(session, KV.Put, { key: Buffer.from("b") })).to.include({ code: 0 });
  });
});

describe("--listen-metrics at a node whose metrics require a login", () => {
  it("answers the same to a right password, a wrong one and none (C9)", async () => {
    const plain = `127.0.0.1:${String((await freePorts(1))[0])}`;
    const settings = { listenMetrics: plain, statusAccess: "login", passwordCost: 2 };
    const cluster = await planCluster({ nodes: 1, settings, parts: { protocols: [etcdApi] } });
    await cluster.start("n1");
    const { auth } = await cluster.connect({ user: "root", password: "secret" });
    await auth.addUser("root", "secret");
    await auth.grant("root", "root");
    await auth.enable();
    const statusOf = async (url: string, pair: string): Promise<number> => {
      const headers = pair === "" ? {} : { authorization: `Basic ${base64(pair)}` };
      const [response] = (await once(get(url, { headers, agent: false }), "response")) as [IncomingMessage];
      return response.resume().statusCode ?? 0;
    };
    const paths = ["/readyz/other", "/livez/non_learner", "/metrics", "/metrics?a=b", "/readyz?verbose"];
    for (const pair of ["root:secret", "root:wrong", ""]) {
      const statuses = await Promise.all(paths.map((path) => statusOf(`http://${plain}${path}`, pair)));
      expect(statuses, pair).to.deep.equal([404, 404, 403, 403, 200]);
    }
    expect(await statusOf(`http://${cluster.endpoint("n1")}/metrics`, "root:secret")).to.equal(200);
  });
});

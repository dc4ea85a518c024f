// The node runs the stub services of support/served-node.ts. Put echoes its request as `prev_kv`. Range echoes
// `sort_order` as the revision, `limit` as the count, and as the value either the metadata that its key names or
// `range_end`. DeleteRange fails with its key as the message. The test itself answers Snapshot.
import { once } from "node:events";
import { request } from "node:http";
import type { ClientRequest, IncomingMessage, OutgoingHttpHeaders } from "node:http";
import { text } from "node:stream/consumers";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { ServedNode } from "./support/served-node.js";

describe("the JSON gateway", () => {
  let node: ServedNode;
  before(async () => {
    node = await ServedNode.start({ maxHttpRequests: 1, grpcMessageParts: 1_000 });
  });
  after(() => node.nodes.close());

  const begin = (path: string, headers: OutgoingHttpHeaders = {}, method = "POST"): ClientRequest =>
    request({ ...node.address, path, method, headers }).on("error", () => undefined);
  const responseTo = async (asked: ClientRequest): Promise<IncomingMessage> =>
    (await once(asked, "response"))[0];
  async function ask(path: string, body?: string, headers: OutgoingHttpHeaders = {}): Promise<string> {
    const asked = begin(path, headers, body === undefined ? "GET" : "POST").end(body);
    // A refusal may come before the body has left. If the node stopped during that upload, Node.js would throw EPIPE to nobody.
    const [response] = await Promise.all([responseTo(asked), once(asked, "finish")]);
    return `${response.statusCode} ${await text(response)}`;
  }

  it("writes protobuf field names, base64 and 64-bit numbers as strings, and omits zero values", async () => {
    expect(await ask("/v3/kv/put", '{"key":"YQ==","value":"","lease":9223372036854775807}')).to.equal(
      '200 {"prev_kv":{"key":"YQ==","lease":"9223372036854775807"}}',
    );
    expect(await ask("/v3beta/kv/txn?x=1", "")).to.equal('200 {"responses":[{"response_put":{}}]}');
  });

  it("reads camelCase, enums by name or number, either base64, null, unknown fields and a byte order mark", async () => {
    const answer = '200 {"header":{"revision":"2"},"kvs":[{"value":"/+8="}],"count":"7"}';
    for (const body of [
      '{"range_end":"/+8=","sort_order":"DESCEND","limit":"7"}',
      '\uFEFF {"rangeEnd":"_-8","sortOrder":2,"limit":7,"revision":null,"other":[{"}":"\\""}]}\r\n',
      '{"range_end":"/+\\n8=\\n","sort_order":2,"limit":7.0}',
    ])
      expect(await ask("/v3/kv/range", body), body).to.equal(answer);
  });

  it("refuses a malformed request, and names the cause", async () => {
    const causes = {
      '{"key":"a b"}': "but must be base64",
      '{"limit":1.5}': "limit is 1.5, but must be a whole number",
      '{"limit":9223372036854775808}': "but must be a whole number",
      '{"sort_order":"up"}': "one of NONE, ASCEND, DESCEND",
      '{"keys_only":"true"}': "true or false",
      '{"key":': "unexpected EOF",
      "{key}": "is not valid JSON",
      "key=a": "is not a JSON object",
      [`{"a":${"[".repeat(300)}`]: "nested more than 256 deep",
      [`{"a":[${"{},".repeat(1_000)}`]: "more than 1000 parts",
      [`{${'"a":0,'.repeat(1_001)}`]: "more than 1000 fields",
    };
    for (const [body, cause] of Object.entries(causes))
      expect(await ask("/v3/kv/range", body))
        .to.match(/^400 .*"code":3,/)
        .and.contain(cause);
  });

  it("gives errors the fields that old and new clients read", async () => {
    expect(await ask("/v3/kv/deleterange", '{"key":"YQ=="}')).to.equal(
      '404 {"error":"a","code":5,"message":"a"}',
    );
    expect(await ask("/v3/nothing", "{}")).to.match(/^404 /);
    expect(await ask("/v3/kv/range")).to.match(/^405 /);
    expect(await ask("/v3/kv/put", "{}", { "grpc-timeout": "0n" })).to.match(/^504 .*"code":4/);
  });

  it("refuses a request that is too large, to a client that sends all of it first", async () => {
    const put = (characters: number): Promise<string> =>
      ask("/v3/kv/put", `{"value":"${"A".repeat(characters)}"}`);
    expect(await put(3_000_000)).to.match(/^429 .*larger than max \(2250005 vs. 2097152\)/);
    expect(await put(5_000_000)).to.match(/^429 .*larger than max \(5000012 vs. 4194304\)/);
  });

  it("refuses a browser's request, which has an Origin header", async () => {
    expect(await ask("/v3/kv/put", "{}", { origin: "null" })).to.match(/^403 .*web pages/);
  });

  it("passes on Authorization, and headers that begin with Grpc-Metadata-", async () => {
    const named = (name: string): string => JSON.stringify({ key: btoa(name) });
    const headers = { Authorization: "secret", "Grpc-Metadata-Hasleader": "true" };
    expect(await ask("/v3/kv/range", named("authorization"), headers)).to.contain(btoa("secret"));
    expect(await ask("/v3/kv/range", named("hasleader"), headers)).to.contain(btoa("true"));
  });

  it("streams in both directions, one line for each message, without counting for maxHttpRequests", async () => {
    const asked = begin("/v3/lease/keepalive");
    asked.write('{"ID":1}{"ID":');
    const response = await responseTo(asked);
    expect(String((await once(response, "data"))[0])).to.equal('{"result":{"ID":"1"}}\n');
    response.pause();
    expect(await ask("/version")).to.equal('200 {"etcdserver":"3.6.0"}');
    asked.end('"-2"}\n');
    expect(await text(response)).to.equal('{"result":{"ID":"-2"}}\n');
  });

  it("ends a stream that fails with a line that says why", async () => {
    const answer = ask("/v3/maintenance/snapshot", "{}");
    const call = await node.nextOpen();
    call.send({ version: "1" });
    call.fail({ code: 14, message: "gone" });
    expect(await answer).to.equal(
      '200 {"result":{"version":"1"}}\n' +
        '{"error":{"code":14,"grpc_code":14,"http_code":503,"message":"gone","http_status":"Service Unavailable"}}\n',
    );
  });

  it("applies backpressure while the client does not read, and cancels the call when it leaves", async () => {
    const asked = begin("/v3/maintenance/snapshot").end();
    const call = await node.nextOpen();
    let hasDrained = false;
    call.onDrain = () => (hasDrained = true);
    for (let sent = 0; call.send({ blob: Buffer.alloc(10_000) }); sent++) expect(sent).to.be.below(100);
    (await responseTo(asked)).on("error", () => undefined).resume();
    await until("it has drained", () => hasDrained);
    asked.destroy();
    await until("it is canceled", () => node.canceled.has(call));
  });

  it("adds etcd's health fields to /health, without changing the node's own status", async () => {
    expect(await ask("/health")).to.equal('200 {"status":"ok","health":"true","reason":""}\n');
    node.unhealthy = "RAFT NO LEADER";
    expect(await ask("/health")).to.equal('200 {"status":"ok","health":"false","reason":"RAFT NO LEADER"}\n');
  });
});

// A waiting call, such as a watch or a lock, keeps its request in memory. `--max-kept-bytes` limits the total.
import { connect } from "node:http2";
import type { ClientHttp2Session } from "node:http2";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { gzipSync } from "node:zlib";
import * as wire from "@raftkv/etcd";
import { Election, GrpcClient, KV, Lock, Watch, encode, etcdApi } from "@raftkv/etcd";
import type { Init, MessageType, Method } from "@raftkv/etcd";
import { closeWithTest, itLong, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { bytes, failureOf } from "../support/served.js";
import { begin, call, prefixed } from "../transport/support/node-http2.js";

const KEY_BYTES = 64 * 1024;
const MIB = 1024 * 1024;
const TOO_LARGE = "3: etcdserver: request is too large";
const SERVICES = [wire.Auth, wire.Cluster, Election, wire.Health, KV, wire.Lease, Lock, wire.Maintenance];

/** Makes one request for each field of bytes or text, at any depth, in which that field is too long. */
function* overlong(type: MessageType<unknown>, above: readonly unknown[] = []): Generator<object> {
  if (above.includes(type)) return;
  for (const { isList, kind, name, type: inner } of type.fields) {
    const length = name === "value" ? MIB + 1 : KEY_BYTES + 2;
    const isText = kind === "string" || kind === "secret";
    const own = kind === "bytes" ? [Buffer.alloc(length, "k")] : isText ? ["k".repeat(length)] : [];
    for (const value of inner === null ? own : overlong(inner(), [...above, type]))
      yield { [name]: isList ? [value] : value };
  }
}

function buffersInUse(): number {
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
  return process.memoryUsage().arrayBuffers;
}

describe("the limits on the memory that etcd requests keep (C7)", () => {
  let endpoint: string;
  const newClient = (): GrpcClient => closeWithTest(new GrpcClient(`http://${endpoint}`));
  const keptBytes = (): Promise<number> => metricOf(endpoint, "raftkv_kept_bytes");

  function newSession(): ClientHttp2Session {
    const session = connect(`http://${endpoint}`).on("error", () => undefined);
    closeWithTest({ close: () => session.destroy() });
    return session;
  }

  before(async () => {
    // One connection may keep half of `maxKeptBytes`, which is 4 MiB here.
    const settings = { maxKeptBytes: "8MiB", maxFrameBytes: "2MiB", maxValueBytes: "1MiB" };
    endpoint = (await startCluster({ nodes: 1, settings, parts: { protocols: [etcdApi] } })).endpoint("n1");
  });

  it("refuse an overlong field in every method", async () => {
    const session = newSession();
    const methods = SERVICES.flatMap((service) => Object.values<Method>(service));
    const outcomes = new Set<string>();
    let fields = 0;
    for (const method of methods) {
      for (const request of overlong(method.request)) {
        const { code, message } = await call(session, method, request);
        outcomes.add(`${code}: ${message}` === TOO_LARGE ? TOO_LARGE : `${method.path} ${code}: ${message}`);
        fields += 1;
      }
    }
    expect([...outcomes]).to.deep.equal([TOO_LARGE]);
    expect(fields).to.be.above(45);
  });

  it("refuse an overlong field at the JSON gateway too", async () => {
    const body = JSON.stringify({ name: Buffer.alloc(KEY_BYTES + 2).toString("base64") });
    const response = await fetch(`http://${endpoint}/v3/election/observe`, { method: "POST", body });
    expect(await response.text()).to.include("request is too large");
  });

  it("allow the longest key, and a range that starts just after it", async () => {
    const client = newClient();
    const key = Buffer.alloc(KEY_BYTES, "z");
    const behind = Buffer.concat([key, Buffer.of(0)]);
    await client.call(KV.Put, { key, value: Buffer.alloc(MIB) });
    expect((await client.call(KV.Range, { key, range_end: behind, keys_only: true })).count).to.equal(1);
    expect((await client.call(KV.Range, { key: behind, range_end: Buffer.of(0) })).count).to.equal(0);
    expect(await keptBytes()).to.equal(0);
  });

  itLong(
    "let a waiting call retain neither its request's buffer nor the values that it has read",
    async () => {
      const client = newClient();
      const session = newSession();
      const name = bytes("office");
      await client.call(Election.Campaign, { name, value: Buffer.alloc(MIB) });
      const before = buffersInUse();
      // An unknown field, number 15, makes each message 1 MiB long once it is inflated.
      const padding = Buffer.concat([Buffer.of(0x7a, 0x80, 0x80, 0x40), Buffer.alloc(MIB)]);
      const body = prefixed(gzipSync(Buffer.concat([encode(Lock.Lock.request, { name }), padding])), 1);
      for (const method of [Election.Observe, Election.Campaign, Lock.Lock])
        for (let calls = 0; calls < 12; calls += 1)
          begin(session, method, { "grpc-encoding": "gzip" }).resume().end(body);
      await until("all wait", async () => (await metricOf(endpoint, "raftkv_watches")) === 36);
      await until("the node keeps little", () => buffersInUse() - before < 8 * MIB);
    },
  );

  it("allow one connection's watches half of the total, and free it when they end", async () => {
    await until("nothing is kept", async () => (await keptBytes()) === 0);
    const stream = newClient().open(Watch.Watch);
    const ask = async (create_request: Init<wire.WatchCreateRequest>): Promise<string> => {
      stream.send({ create_request });
      return (await stream.next())?.cancel_reason ?? "the stream has ended";
    };
    const key = Buffer.alloc(KEY_BYTES, "w");
    expect(await ask({ key: Buffer.alloc(MIB) })).to.equal("raftkv: a key must be at most 65536 bytes");
    let open = 0;
    while (open < 200 && (await ask({ key })) === "") open += 1;
    // 4 MiB would hold 64 bare keys. Fewer watches fit, since the request for the next watch counts too.
    expect(open).to.equal(62);
    expect(await ask({ key })).to.match(/^raftkv: .*--max-kept-bytes/);
    expect(await ask({ key: bytes("usual") })).to.equal("");
    await newClient().call(KV.Put, { key: bytes("other"), value: Buffer.alloc(MIB) });
    stream.cancel();
    await until("nothing is kept", async () => (await keptBytes()) === 0);
  });

  it("count waiting campaigns, and free their bytes when they are answered", async () => {
    const client = newClient();
    const name = bytes("crowded");
    const { leader } = await client.call(Election.Campaign, { name });
    const campaign = () => client.call(Election.Campaign, { name, value: Buffer.alloc(MIB) });
    const waiting = [campaign(), campaign(), campaign()];
    await until("three wait", async () => (await keptBytes()) > 3 * MIB);
    expect(await failureOf(campaign())).to.match(/^8: raftkv: .*--max-kept-bytes/);
    const resigned = waiting.map(async (elected) =>
      client.call(Election.Resign, { leader: (await elected).leader }),
    );
    await client.call(Election.Resign, { leader });
    await Promise.all(resigned);
    expect(await keptBytes()).to.equal(0);
  });
});

// A waiting call, such as a watch or a lock, keeps its request in memory. `--max-kept-bytes` limits the total.
import { connect } from "node:http2";
import type { ClientHttp2Session } from "node:http2";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { gzipSync } from "node:zlib";
import * as wire from "@raftkv/etcd";
import { Election, GrpcClient, KV, Lock, Watch, encode, etcdApi } from "@raftkv/etcd";
import type { MessageType, Method } from "@raftkv/etcd";
import { closeWithTest, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { bytes, failureOf } from "../support/served.js";
import { begin, call, prefixed } from "../transport/support/node-http2.js";

const KEY_BYTES = 64 * 1024;
const MIB = 1024 * 1024;
const TOO_LARGE = "3: etcdserver: request is too large";
const SERVICES = [wire.Auth, wire.Cluster, Election, wire.Health, KV, wire.Lease, Lock, wire.Maintenance];

/** Returns a value that is too long for a field of bytes or text, and nothing for a field of another kind. */
function overlongValues({ kind, name }: { kind: string; name: string }): (Buffer | string)[] {
  // A range's end may be one byte longer than a key.
  const length = name === "value" ? MIB + 1 : KEY_BYTES + 2;
  if (kind === "bytes") return [Buffer.alloc(length, "k")];
  if (kind === "string" || kind === "secret") return ["k".repeat(length)];
  return [];
}

/** Makes one message for each field of bytes or text, at any depth, in which that field is too long. */
function* overlongMessages(type: MessageType<unknown>, parents: readonly unknown[] = []): Generator<object> {
  // A transaction may contain transactions, which would never end.
  if (parents.includes(type)) return;
  for (const field of type.fields) {
    const values =
      field.type === null ? overlongValues(field) : overlongMessages(field.type(), [...parents, type]);
    for (const value of values) yield { [field.name]: field.isList ? [value] : value };
  }
}

/** Returns a gRPC body with the field `name`, which is small as sent but over 1 MiB once it is inflated. */
function inflatingBody(name: Buffer): Buffer {
  // The padding is an unknown field: the tag of field 15, a length of 1 MiB as a varint, and that many zeros.
  const padding = Buffer.concat([Buffer.of(0x7a, 0x80, 0x80, 0x40), Buffer.alloc(MIB)]);
  const message = Buffer.concat([encode(Lock.Lock.request, { name }), padding]);
  const compressedFlag = 1;
  return prefixed(gzipSync(message), compressedFlag);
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
    const notRefused: string[] = [];
    let fields = 0;
    for (const method of methods) {
      for (const request of overlongMessages(method.request)) {
        const { code, message } = await call(session, method, request);
        const outcome = `${code}: ${message}`;
        if (outcome !== TOO_LARGE) notRefused.push(`${method.path} ${outcome}`);
        fields += 1;
      }
    }
    expect(notRefused).to.deep.equal([]);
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

  it("let a waiting call retain neither its request's buffer nor the values that it has read", async () => {
    const client = newClient();
    const session = newSession();
    const name = bytes("office");
    await client.call(Election.Campaign, { name, value: Buffer.alloc(MIB) });
    const before = buffersInUse();
    // All these calls wait behind that leader. One that kept its request or the leader's value would hold 1 MiB.
    const body = inflatingBody(name);
    for (const method of [Election.Observe, Election.Campaign, Lock.Lock])
      for (let calls = 0; calls < 12; calls += 1)
        begin(session, method, { "grpc-encoding": "gzip" }).resume().end(body);
    await until("all wait", async () => (await metricOf(endpoint, "raftkv_watches")) === 3 * 12);
    await until("the node keeps little", () => buffersInUse() - before < 8 * MIB);
  });

  it("allow one connection's watches half of the total, and free it when they end", async () => {
    await until("nothing is kept", async () => (await keptBytes()) === 0);
    const stream = newClient().open(Watch.Watch);
    /** Resolves to "created", or to the reason for the refusal. */
    const watch = async (key: Buffer): Promise<string> => {
      stream.send({ create_request: { key } });
      const response = (await stream.next()) ?? expect.fail("the stream has ended");
      return response.cancel_reason === "" ? "created" : response.cancel_reason;
    };
    expect(await watch(Buffer.alloc(MIB))).to.equal("raftkv: a key must be at most 65536 bytes");

    const longestKey = Buffer.alloc(KEY_BYTES, "w");
    let created = 0;
    while (created < 200 && (await watch(longestKey)) === "created") created += 1;
    // 4 MiB would hold 64 bare keys. Fewer watches fit, since the request for the next watch counts too.
    expect(created).to.equal(62);
    expect(await watch(longestKey)).to.match(/^raftkv: .*--max-kept-bytes/);

    // There is still room for a short key, and for another connection's request.
    expect(await watch(bytes("usual"))).to.equal("created");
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

    // Each candidate resigns once it is elected, which lets the next one in.
    const resigned = waiting.map(async (elected) =>
      client.call(Election.Resign, { leader: (await elected).leader }),
    );
    await client.call(Election.Resign, { leader });
    await Promise.all(resigned);
    expect(await keptBytes()).to.equal(0);
  });
});

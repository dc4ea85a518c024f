// The calls that `npm run bench calls` times, as a Node.js program makes them on raftkv and on etcd.
import { once } from "node:events";
import type { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { join } from "node:path";
import type * as Raftkv from "@raftkv/client";
import { timeProcess } from "../meters/processes.js";
import { addressesOf } from "../running.js";
import { commandOf, plainEnvironment } from "../sides/raftkv.js";
import type { Build } from "../sides/raftkv.js";
import type { RunningSide } from "../sides/side.js";

export interface Connection {
  get(key: string): Promise<unknown>;
  put(key: string, value: string): Promise<unknown>;
  /** Puts the pairs in one transaction, and returns its revision. */
  putAll(pairs: readonly (readonly [key: string, value: string])[]): Promise<number>;
  /** Returns a function that takes and releases the lock. */
  locker(name: string): Promise<() => Promise<unknown>>;
  /** Watches a key, or a prefix that ends in a slash, until that many events have come. */
  replay(keys: string, fromRevision: number, events: number): Promise<void>;
  /** These three return the number of keys or folders that they have found. */
  rangeAt(prefix: string, revision: number): Promise<number>;
  count(prefix: string): Promise<number>;
  list(prefix: string): Promise<number>;
  close(): unknown;
}

export interface CallStore {
  connect(): Promise<Connection>;
  /** Runs the command that saves a snapshot, and returns its seconds. */
  save(file: string): Promise<number>;
}

/** Returns the library or the adapters of a checkout, as it is shipped. */
export function libraryOf<Library = typeof Raftkv>({ checkout }: Build, name = "raftkv"): Promise<Library> {
  return import(createRequire(join(checkout, "package.json")).resolve(name)) as Promise<Library>;
}

export async function raftkvStore(
  build: Build,
  running: RunningSide,
  signal: AbortSignal,
): Promise<CallStore> {
  const library = await libraryOf(build);
  const endpoints = addressesOf(running);
  const env = { ...plainEnvironment(), RAFTKV_ENDPOINTS: endpoints.join() };
  return {
    save: async (file) =>
      (await timeProcess(build.node, [commandOf(build), "snapshot", "save", file], { env, signal })).seconds,
    async connect() {
      const client = await library.connect({ endpoints, timeoutMs: 120_000 });
      return {
        get: (key) => client.get(key),
        put: (key, value) => client.put(key, value),
        putAll: async (pairs) =>
          (
            await client
              .txn()
              .then(...pairs.map(([key, value]) => library.put(key, value)))
              .commit()
          ).revision,
        locker: (name) => Promise.resolve(() => client.withLock(name, () => undefined, { ttlSeconds: 60 })),
        async replay(keys, fromRevision, events) {
          let left = events;
          for await (const _ of client.watch(keys.endsWith("/") ? { prefix: keys } : keys, { fromRevision }))
            if (--left === 0) break;
        },
        rangeAt: async (prefix, revision) => (await client.getRange({ prefix }, { revision })).entries.length,
        count: (prefix) => client.count({ prefix }),
        list: async (prefix) => (await client.list(prefix)).entries.length,
        close: () => client.close(),
      };
    },
  };
}

interface Etcd3 {
  kv: {
    put(request: object): Promise<unknown>;
    range(request: object): Promise<{ kvs: { key: Buffer }[]; count: string }>;
    txn(request: object): Promise<{ header: { revision: string } }>;
  };
  leaseClient: { leaseGrant(request: object): Promise<unknown> };
  watchClient: { watch(): Promise<EventEmitter & { write(request: object): void; cancel(): void }> };
  close(): void;
}

interface Channel {
  makeUnaryRequest(
    ...args: [string, unknown, unknown, Buffer, (error: Error | null, reply: Buffer) => void]
  ): void;
  close(): void;
}

/** Without a pool of their own, all clients of this process would share one connection. */
const GRPC_OPTIONS = { "grpc.use_local_subchannel_pool": 1, "grpc.max_receive_message_length": -1 };
const LOCK_LEASE = 7;

/** Talks to the leader through npm's `etcd3`, which `require` must have. */
export async function etcdStore(
  require: NodeJS.Require,
  running: RunningSide,
  signal: AbortSignal,
): Promise<CallStore> {
  const leader = running.address(await running.leader());
  const library = require("etcd3") as { Etcd3: new (options: object) => Etcd3 };
  const grpc = require("@grpc/grpc-js") as {
    Client: new (address: string, credentials: unknown) => Channel;
    credentials: { createInsecure(): unknown };
  };
  const keysOf = (keys: string): object => ({
    key: Buffer.from(keys),
    // "0" is the character after the slash.
    ...(keys.endsWith("/") && { range_end: Buffer.from(`${keys.slice(0, -1)}0`) }),
  });
  const pairOf = (key: string, value: string): object => ({
    key: Buffer.from(key),
    value: Buffer.from(value),
  });
  const connect = (): Connection => {
    const client = new library.Etcd3({ hosts: leader, grpcOptions: GRPC_OPTIONS });
    let channel: Channel | undefined;
    return {
      get: (key) => client.kv.range(keysOf(key)),
      put: (key, value) => client.kv.put(pairOf(key, value)),
      putAll: async (pairs) =>
        Number(
          (await client.kv.txn({ success: pairs.map((pair) => ({ request_put: pairOf(...pair) })) })).header
            .revision,
        ),
      // The library lacks etcd's lock service, which makes two writes with a lease that the caller keeps.
      async locker(name) {
        await client.leaseClient.leaseGrant({ ID: LOCK_LEASE, TTL: 3_600 });
        const open = (channel = new grpc.Client(leader, grpc.credentials.createInsecure()));
        const asIs = (bytes: Buffer): Buffer => bytes;
        const call = (method: string, ...bytes: number[]): Promise<Buffer> =>
          new Promise((resolve, reject) =>
            open.makeUnaryRequest(
              `/v3lockpb.Lock/${method}`,
              asIs,
              asIs,
              Buffer.from(bytes),
              (error, reply) => (error === null ? resolve(reply) : reject(error)),
            ),
          );
        // In protobuf, 0x0a begins the first field, a text, and 0x10 the second, a number. The key is the lease's.
        const field = (text: string): number[] => [0x0a, text.length, ...Buffer.from(text)];
        return async () => {
          await call("Lock", ...field(name), 0x10, LOCK_LEASE);
          await call("Unlock", ...field(`${name}/${LOCK_LEASE}`));
        };
      },
      async replay(keys, fromRevision, events) {
        const stream = await client.watchClient.watch();
        let left = events;
        stream.on(
          "data",
          (reply: { events: unknown[] }) => (left -= reply.events.length) <= 0 && stream.emit("all"),
        );
        stream.write({ create_request: { ...keysOf(keys), start_revision: fromRevision } });
        await once(stream, "all", { signal });
        stream.on("error", () => undefined).cancel();
      },
      rangeAt: async (prefix, revision) =>
        (await client.kv.range({ ...keysOf(prefix), revision })).kvs.length,
      count: async (prefix) => Number((await client.kv.range({ ...keysOf(prefix), count_only: true })).count),
      // etcd has no folders, so its caller reads all keys.
      async list(prefix) {
        const { kvs } = await client.kv.range({ ...keysOf(prefix), keys_only: true });
        return new Set(kvs.map(({ key }) => key.toString().slice(prefix.length).split("/")[0])).size;
      },
      close: () => (channel?.close(), client.close()),
    };
  };
  const options = { env: plainEnvironment(), signal };
  return {
    connect: () => Promise.resolve(connect()),
    save: async (file) =>
      (await timeProcess("etcdctl", ["--endpoints", leader, "snapshot", "save", file], options)).seconds,
  };
}

import { RaftKvError, compare, connect, del, get, put, txn } from "@raftkv/client";
import type { Client, KeyValue, Operation, OperationResult, Range, Txn, WatchEvent } from "@raftkv/client";
import { PATIENCE_MS } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import type { Answer } from "./etcd.js";
import { BEHIND_ALL, endOfPrefix } from "./requests.js";
import type { Compare, Keys, OneOf, RangeRequest, Request, TxnRequest } from "./requests.js";

type Key = Uint8Array<ArrayBuffer>;

/** Marks a field that raftkv does not report, and that is therefore not compared. */
const NOT_TOLD = null;

const RELATIONS = {
  EQUAL: "equals",
  NOT_EQUAL: "notEquals",
  LESS: "lessThan",
  GREATER: "greaterThan",
} as const;

/** A single raftkv node that answers etcd's requests through `@raftkv/client`. */
export class Raftkv {
  readonly #nodes: NodeProcesses;
  readonly #namespace: Uint8Array | null;
  #client: Client;
  #ranges = 0;

  private constructor(nodes: NodeProcesses, namespace: Uint8Array | null, client: Client) {
    this.#nodes = nodes;
    this.#namespace = namespace;
    this.#client = client;
  }

  /** @param namespace the namespace for all keys, or null for none. */
  static async start(namespace: Uint8Array | null): Promise<Raftkv> {
    const nodes = await startCluster({ ...AS_DEPLOYED, nodes: 1 });
    return new Raftkv(nodes, namespace, await connectTo(nodes, namespace));
  }

  async answer(request: Request): Promise<Answer> {
    try {
      return toMessage(await this.#answer(request)) as Answer;
    } catch (error) {
      if (!(error instanceof RaftKvError)) throw error;
      // raftkv rejects an empty range, whereas etcd returns an empty result.
      if (error.code === "INVALID_ARGUMENT" && isEmptyRange(request.body)) return { revision: NOT_TOLD };
      return { error: error.code };
    }
  }

  async stop(): Promise<void> {
    await this.#client.close();
    await this.#nodes.close();
  }

  async #answer(request: Request): Promise<object> {
    const client = this.#client;
    switch (request.path) {
      case "kv/range":
        return this.#range(request.body);
      case "kv/put": {
        const { key, lease, prev_kv: wanted, value } = request.body;
        const { previous, revision } = await client.put(bytes(key), bytes(value), {
          lease,
          previous: wanted,
        });
        return { revision, prev_kv: toKv(previous) };
      }
      case "kv/deleterange": {
        const { previous, ...rest } = await client.delete(keysOf(request.body), {
          previous: request.body.prev_kv,
        });
        return { ...rest, prev_kvs: previous?.map(toKv) };
      }
      case "kv/txn": {
        const { results, revision, succeeded } = await fill(client.txn(), request.body).commit();
        return { revision, succeeded, responses: toResponses(results, request.body, succeeded) };
      }
      case "kv/compaction":
        await client.compact(request.body.revision);
        // Reconnect, because a node keeps a revision readable for a connection that has read at that revision.
        await client.close();
        this.#client = await connectTo(this.#nodes, this.#namespace);
        return { revision: NOT_TOLD };
      case "lease/grant": {
        const lease = await client.lease({ ttlSeconds: request.body.TTL });
        lease.stop();
        return { revision: NOT_TOLD, ID: lease.id, TTL: lease.ttlMs / 1000 };
      }
      case "lease/revoke":
        return { revision: (await client.revokeLease(request.body.ID)).revision };
      case "lease/timetolive":
        return this.#timeToLive(request.body.ID);
      case "lease/leases": {
        const leases = await client.leases();
        return { revision: NOT_TOLD, leases: leases.map(({ lease }) => ({ ID: lease })) };
      }
      case "watch": {
        const { prev_kv: previous, start_revision: fromRevision } = request.body.create_request;
        const watch = client.watch({ prefix: bytes("") }, { fromRevision, previous });
        const events: object[] = [];
        // With this timeout, a missing event is reported as a difference instead of hanging the check.
        const limit = setTimeout(() => watch.close(), PATIENCE_MS);
        try {
          for await (const changes of watch.transactions()) {
            events.push(...changes.map(toEvent));
            if ((changes[0]?.revision ?? 0) >= request.until) break;
          }
        } finally {
          clearTimeout(limit);
        }
        return { events };
      }
    }
  }

  async #range(body: RangeRequest): Promise<object> {
    const client = this.#client;
    const { revision = 0 } = body;
    const keys = keysOf(body);
    if (keys instanceof Uint8Array) {
      const found = await client.get(keys, { revision });
      return { revision: NOT_TOLD, kvs: found === null ? [] : [toKv(found)], count: found === null ? 0 : 1 };
    }
    const count = await client.count(keys, { revision });
    if (body.count_only === true) return { revision: NOT_TOLD, count };
    this.#ranges += 1;
    const found = await client.getRange(keys, { ...selectionOf(body), revision, pageSize: this.#ranges % 4 });
    // For a historical read, etcd reports the latest revision, whereas raftkv reports the revision read.
    const told = revision === 0 ? found.revision : NOT_TOLD;
    return { revision: told, kvs: found.entries.map(toKv), more: found.more, count };
  }

  async #timeToLive(lease: number): Promise<object> {
    try {
      const { keys, ttlMs } = await this.#client.leaseStatus(lease);
      return {
        revision: NOT_TOLD,
        ID: lease,
        TTL: NOT_TOLD,
        grantedTTL: ttlMs / 1000,
        keys: keys.map(base64),
      };
    } catch (error) {
      if (!(error instanceof RaftKvError) || error.code !== "LEASE_NOT_FOUND") throw error;
      return { revision: NOT_TOLD, ID: lease, TTL: -1 };
    }
  }
}

async function connectTo({ endpoints }: NodeProcesses, namespace: Uint8Array | null): Promise<Client> {
  const client = await connect({ endpoints, timeoutMs: PATIENCE_MS });
  return namespace === null ? client : client.namespace(namespace);
}

function bytes(text: string): Key {
  return new Uint8Array(Buffer.from(text, "base64"));
}

function base64(key: Uint8Array): string {
  return Buffer.from(key).toString("base64");
}

/** Returns whether the range ends at or before its start. */
function isEmptyRange(body: object): boolean {
  const { key, range_end: end } = body as Partial<Keys>;
  if (key === undefined || end === undefined) return false;
  return end !== base64(Buffer.from("\0")) && Buffer.compare(bytes(key), bytes(end)) >= 0;
}

/** Converts etcd's range to the form a raftkv user would write: a prefix if possible, and "" for the first key. */
function keysOf(keys: Keys): Key | Range<Key> {
  if (keys.range_end === undefined) return bytes(keys.key);
  const [start, end] = [keys.key, keys.range_end].map((text) =>
    Buffer.from(text, "base64").toString("latin1"),
  );
  const from = start === "\0" ? "" : (start ?? "");
  const key = new Uint8Array(Buffer.from(from, "latin1"));
  if (end === endOfPrefix(from)) return { prefix: key };
  return end === "\0" || end === BEHIND_ALL ? { start: key } : { start: key, end: bytes(keys.range_end) };
}

function selectionOf(body: RangeRequest) {
  return {
    limit: body.limit ?? 0,
    order: body.sort_order === "DESCEND" ? "descending" : "ascending",
    keysOnly: body.keys_only === true,
    countOnly: body.count_only === true,
    minModRevision: body.min_mod_revision ?? 0,
    maxModRevision: body.max_mod_revision ?? 0,
    minCreateRevision: body.min_create_revision ?? 0,
    maxCreateRevision: body.max_create_revision ?? 0,
  } as const;
}

function hasBounds(body: RangeRequest): boolean {
  return Object.keys(body).some((name) => name.startsWith("min_") || name.startsWith("max_"));
}

function fill(transaction: Txn, { compare: compares, failure, success }: TxnRequest): Txn {
  return transaction
    .if(...compares.map(toCompare))
    .then(...success.map(toOperation))
    .else(...failure.map(toOperation));
}

function toCompare(one: Compare) {
  const found = compare(keysOf(one));
  const relation = RELATIONS[one.result];
  switch (one.target) {
    case "VALUE":
      return found.value[relation](bytes(one.value));
    case "VERSION":
      return found.version[relation](one.version);
    case "CREATE":
      return found.createRevision[relation](one.create_revision);
    case "MOD":
      return found.modRevision[relation](one.mod_revision);
    case "LEASE":
      return found.lease[relation](one.lease);
  }
}

function toOperation(one: OneOf): Operation | Txn {
  if ("request_txn" in one) return fill(txn(), one.request_txn);
  if ("request_range" in one) return get(keysOf(one.request_range), selectionOf(one.request_range));
  if ("request_delete_range" in one) {
    return del(keysOf(one.request_delete_range), { previous: one.request_delete_range.prev_kv });
  }
  const { key, lease, prev_kv: previous, value } = one.request_put;
  return put(bytes(key), bytes(value), { lease, previous });
}

function toResponses(results: readonly OperationResult[], request: TxnRequest, succeeded: boolean): object[] {
  const branch = succeeded ? request.success : request.failure;
  return results.map((result, at) => {
    const asked = branch[at];
    switch (result.kind) {
      case "put":
        return { response_put: { prev_kv: toKv(result.previous) } };
      case "delete":
        return {
          response_delete_range: { deleted: result.deleted, prev_kvs: result.previous.map(toKv) },
        };
      case "get": {
        const isBounded = asked !== undefined && "request_range" in asked && hasBounds(asked.request_range);
        // raftkv counts the keys that match the revision filters, whereas etcd counts all keys in the range.
        const count = isBounded ? NOT_TOLD : result.count;
        return { response_range: { kvs: result.entries.map(toKv), more: result.more, count } };
      }
      case "txn": {
        const nested = asked !== undefined && "request_txn" in asked ? asked.request_txn : request;
        const inner = toResponses(result.results, nested, result.succeeded);
        return { response_txn: { succeeded: result.succeeded, responses: inner } };
      }
      case "increment":
      case "append":
        throw new Error(`etcd has no ${result.kind}, so none was sent`);
    }
  });
}

function toKv(kv: KeyValue | null | undefined): object | undefined {
  if (kv === null || kv === undefined) return undefined;
  return {
    key: base64(kv.key as Uint8Array),
    create_revision: kv.createRevision,
    mod_revision: kv.modRevision,
    version: kv.version,
    value: base64(kv.value),
    lease: kv.lease,
  };
}

function toEvent(event: WatchEvent): object {
  const previous = toKv(event.previous);
  if (event.kind === "put") return { kv: toKv(event.kv), prev_kv: previous };
  const kv = { key: base64(event.key as Uint8Array), mod_revision: event.revision };
  return { type: "DELETE", kv, prev_kv: previous };
}

/** Converts to the gateway's JSON, which writes numbers as strings and omits zero or empty fields. */
function toMessage(value: unknown): unknown {
  if (typeof value === "number") return String(value);
  if (Array.isArray(value)) return value.map(toMessage);
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).filter(
    ([, field]) =>
      field !== undefined && field !== 0 && field !== false && field !== "" && !isEmptyArray(field),
  );
  return Object.fromEntries(fields.map(([name, field]) => [name, toMessage(field)]));
}

function isEmptyArray(value: unknown): boolean {
  return Array.isArray(value) && value.length === 0;
}

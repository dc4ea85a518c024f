// Implements GET, HEAD, PUT and DELETE for `/kv/KEY` (docs/reference/configuration.md).
import { isUtf8 } from "node:buffer";
import type { IncomingMessage } from "node:http";
import type { Command, CommandResult } from "@raftkv/fsm";
import { TTL_MS_MAX, prefixRange, singleKey } from "@raftkv/protocol";
import type { KeyRange, TxnOp } from "@raftkv/protocol";
import { millisecondsOf } from "../../base/duration.js";
import type { ServiceData } from "../../service/service.js";
import { guarded, includes, preconditionsOf } from "./preconditions.js";
import type { Preconditions } from "./preconditions.js";
import { Refusal, invalid, jsonReply } from "./replies.js";
import type { Reply } from "./replies.js";
import { Target, percentEncoded } from "./target.js";

const PAGE_KEYS = 1_000;
const PAGE_BYTES = 512 * 1024;

const NOT_FOUND = new Refusal({
  code: "KEY_NOT_FOUND",
  message: "there is no such key; GET with ?prefix lists those that begin so",
}).reply;
const PRECONDITION_FAILED = new Refusal({
  code: "PRECONDITION_FAILED",
  message: "the key is not as If-Match or If-None-Match demands, and was not changed: read it again",
}).reply;

/** Reads and writes with the permissions of the request's user. Each method rejects with a `Refusal`. */
export interface Access {
  read(range: KeyRange, isLarge: boolean, run: (data: ServiceData) => Reply | Promise<Reply>): Promise<Reply>;
  write(command: Command): Promise<CommandResult>;
  body(): Promise<Buffer>;
}

export function answer(
  { headers, method = "", url = "" }: IncomingMessage,
  access: Access,
  keyBytesMax: number,
): Promise<Reply> {
  const isRead = method === "GET" || method === "HEAD";
  if (!isRead && method !== "PUT" && method !== "DELETE")
    throw new Refusal({
      code: "METHOD_NOT_ALLOWED",
      message: `${method} is not served: use GET, PUT or DELETE`,
    });
  const target = new Target(url);
  if (target.key.length > keyBytesMax)
    throw new Refusal({ code: "TOO_LARGE", message: `the key has more than ${keyBytesMax} bytes` });
  if (isRead && target.parameters.has("prefix")) return list(target, access);
  if (target.key.length === 0)
    throw invalid("the key is missing: use /kv/KEY, or /kv/PREFIX?prefix for a list");
  const conditions = preconditionsOf(headers);
  if (isRead) return get(target, conditions, access);
  if (method === "DELETE") return remove(target, conditions, access);
  if (headers["content-range"] !== undefined || (headers["content-encoding"] ?? "identity") !== "identity")
    throw invalid("the body must be the whole value as it is, without Content-Range and Content-Encoding");
  return put(target, conditions, access);
}

/** `target.allow` refuses every query parameter that it is not given. A GET with `prefix` goes to `list` instead. */
function get(target: Target, { match, noneMatch }: Preconditions, access: Access): Promise<Reply> {
  target.allow("prefix");
  return access.read(singleKey(target.key), false, ({ store }) => {
    const entry = store.get(target.key);
    if (entry === null) return NOT_FOUND;
    if (!includes(match ?? "*", entry.modRevision)) return PRECONDITION_FAILED;
    const headers = { etag: `"${entry.modRevision}"`, "content-type": "application/octet-stream" };
    return { status: includes(noneMatch, entry.modRevision) ? 304 : 200, headers, body: entry.value };
  });
}

function list(target: Target, access: Access): Promise<Reply> {
  target.allow("prefix", "limit", "from", "revision");
  if (!["", "true"].includes(target.text("prefix") ?? ""))
    throw invalid("prefix takes no value: write the prefix in the path, as in /kv/app/?prefix");
  const limit = Math.min(target.count("limit") ?? PAGE_KEYS, PAGE_KEYS);
  const requestedRevision = target.count("revision");
  const start = target.parameters.get("from") ?? target.key;
  if (!start.subarray(0, target.key.length).equals(target.key))
    throw invalid("from must begin with the prefix");
  const range = { start, end: prefixRange(target.key).end };
  return access.read(range, true, async ({ store }) => {
    const revision = requestedRevision ?? store.revision;
    const { entries, more } = await store.range({ range, revision, limit, maxBytes: PAGE_BYTES });
    // The next page starts at the last key plus a zero byte, which is the smallest key after it.
    const from = `${percentEncoded(entries.at(-1)?.key ?? start)}%00`;
    return jsonReply(200, {
      revision,
      entries: entries.map(({ key, modRevision, value }) => ({
        ...textOrBase64Field("key", key),
        ...textOrBase64Field("value", value),
        modRevision,
      })),
      next: more
        ? `/kv/${percentEncoded(target.key)}?prefix&limit=${limit}&revision=${revision}&from=${from}`
        : null,
    });
  });
}

function textOrBase64Field(name: string, bytes: Uint8Array): Record<string, string> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return isUtf8(bytes) ? { [name]: buffer.toString() } : { [`${name}Base64`]: buffer.toString("base64") };
}

async function put(target: Target, conditions: Preconditions, access: Access): Promise<Reply> {
  target.allow("ttl");
  const extra = { ttlMs: ttlMsOf(target.text("ttl")), keepValue: false, keepLease: false, anyKey: false };
  const plainPut = {
    kind: "put",
    key: target.key,
    value: await access.body(),
    lease: 0,
    wantPrevious: false,
  } as const;
  const { results, revision } = await commit(
    target,
    conditions,
    extra.ttlMs === 0 ? plainPut : { ...plainPut, extra },
    access,
  );
  if (results.length === 0) return PRECONDITION_FAILED;
  return jsonReply(conditions.noneMatch === "*" ? 201 : 200, { revision }, { etag: `"${revision}"` });
}

function ttlMsOf(text: string | undefined): number {
  if (text === undefined) return 0;
  const ttlMs = millisecondsOf(/^[\d.]+$/.test(text) ? `${text}s` : text);
  if (ttlMs >= 1 && ttlMs <= TTL_MS_MAX) return ttlMs;
  throw invalid(`ttl is ${JSON.stringify(text)}, but must be a time from 1ms to 3650d, as in 30s, 1.5h, 7d`);
}

async function remove(target: Target, conditions: Preconditions, access: Access): Promise<Reply> {
  target.allow();
  const op = { kind: "delete", range: singleKey(target.key), wantPrevious: false } as const;
  const { results, revision } = await commit(target, conditions, op, access);
  if (results[0]?.kind !== "delete") return PRECONDITION_FAILED;
  return results[0].deleted === 0 ? NOT_FOUND : jsonReply(200, { revision });
}

type TxnResult = Extract<CommandResult, { kind: "txn" }>;

/** Runs `op` in a transaction. The result has no `results` if the preconditions failed. */
function commit({ key }: Target, conditions: Preconditions, op: TxnOp, access: Access): Promise<TxnResult> {
  return access.write({ kind: "txn", ...guarded(conditions, key, op) }) as Promise<TxnResult>;
}

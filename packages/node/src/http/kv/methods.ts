// Chooses the method of a request to `/kv/KEY`, and implements PUT and DELETE (docs/reference/kv.md).
import type { IncomingMessage } from "node:http";
import type { Command, CommandResult } from "@raftkv/fsm";
import { TTL_MS_MAX } from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { TxnOp } from "@raftkv/protocol";
import { guarded, preconditionsOf } from "./preconditions.js";
import type { Preconditions } from "./preconditions.js";
import { get, list } from "./reads.js";
import type { ReadAccess } from "./reads.js";
import { NOT_FOUND, PRECONDITION_FAILED, Refusal, invalid, jsonReply } from "./replies.js";
import type { Reply } from "./replies.js";
import { Target } from "./target.js";

/** Reads and writes with the permissions of the request's user. Each method rejects with a `Refusal`. */
export interface Access extends ReadAccess {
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
  if (isRead && target.parameters.has("prefix")) return list(target, headers["if-none-match"], access);
  if (target.key.length === 0)
    throw invalid("the key is missing: use /kv/KEY, or /kv/PREFIX?prefix for a list");
  const conditions = preconditionsOf(headers);
  if (isRead) return get(target, conditions, access);
  if (method === "DELETE") return remove(target, conditions, access);
  if (headers["content-range"] !== undefined || (headers["content-encoding"] ?? "identity") !== "identity")
    throw invalid("the body must be the whole value as it is, without Content-Range and Content-Encoding");
  return put(target, conditions, access);
}

async function put(target: Target, conditions: Preconditions, access: Access): Promise<Reply> {
  target.allow("ttl");
  const extra = { ttlMs: ttlMsOf(target), keepValue: false, keepLease: false, anyKey: false };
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

function ttlMsOf(target: Target): number {
  const ttlMs = target.milliseconds("ttl");
  if (ttlMs === undefined) return 0;
  if (ttlMs >= 1 && ttlMs <= TTL_MS_MAX) return ttlMs;
  const text = JSON.stringify(target.text("ttl"));
  throw invalid(`ttl is ${text}, but must be a time from 1ms to 3650d, as in 30s, 1.5h, 7d`);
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

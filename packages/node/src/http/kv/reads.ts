// Implements GET and HEAD, for a key and for a list (docs/reference/kv.md).
import { isUtf8 } from "node:buffer";
import { prefixRange, singleKey } from "@raftkv/base";
import type { KeyRange } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import type { Read } from "../../service/service.js";
import { listTag, namesTag } from "./list-tag.js";
import { includes } from "./preconditions.js";
import type { Preconditions } from "./preconditions.js";
import { NOT_FOUND, PRECONDITION_FAILED, invalid, jsonReply } from "./replies.js";
import type { Reply } from "./replies.js";
import { percentEncoded } from "./target.js";
import type { Target } from "./target.js";

const PAGE_KEYS = 1_000;
const PAGE_BYTES = 512 * 1024;
/** A list's tag costs a scan of all its keys. Beyond this many pages, only a request that uses tags gets one. */
const TAGGED_PAGES = 10;
const WAIT_MS_MAX = 3_600_000;
/**
 * A client that names the tag of a deleted key waits only this long, since it may not know of the deletion yet. The
 * pause keeps a loop from spinning if it repeats that tag, as curl does, which saves no tag from a 404.
 */
const DELETED_WAIT_MS = 1_000;

/** The tag "0" lets a client say that it knows of the key's absence. */
const ABSENT: Reply = { ...NOT_FOUND, headers: { ...NOT_FOUND.headers, etag: '"0"' } };

/** A reply, and the revision at which it was read. */
export interface Reading {
  readonly reply: Reply;
  readonly revision: number;
}

export type Query = Pick<Read<Reading>, "isLarge" | "linearizable" | "run"> & { readonly needs: KeyRange };

/** Reads with the permissions of the request's user. Each method rejects with a `Refusal`. */
export interface ReadAccess {
  read(query: Query): Promise<Reading>;
  /** Resolves with true if the range should be read again, and with false if it has not changed within the time. */
  awaitChange(range: KeyRange, fromRevision: number, withinMs: number): Promise<boolean>;
}

/** `target.allow` refuses every query parameter that it is not given. A GET with `prefix` goes to `list` instead. */
export function get(target: Target, { match, noneMatch }: Preconditions, access: ReadAccess): Promise<Reply> {
  target.allow("prefix", "wait", "consistency");
  const replyOf = (entry: { modRevision: number; value: Uint8Array } | null): Reply => {
    if (entry === null) return ABSENT;
    if (!includes(match ?? "*", entry.modRevision)) return PRECONDITION_FAILED;
    const etag = `"${entry.modRevision}"`;
    if (includes(noneMatch, entry.modRevision)) return notModified(etag);
    const type = isUtf8(entry.value) ? "application/octet-stream; charset=utf-8" : "application/octet-stream";
    return { status: 200, headers: { etag, "content-type": type }, body: entry.value };
  };
  const run: Query["run"] = ({ store }) => ({
    reply: replyOf(store.get(target.key)),
    revision: store.revision,
  });
  const believesKeyExists = Array.isArray(noneMatch) && noneMatch.length > 0;
  const query = { needs: singleKey(target.key), isLarge: false, linearizable: isLinearizable(target), run };
  return readWhenChanged(query, access, waitMsOf(target), believesKeyExists);
}

export function list(target: Target, ifNoneMatch: string | undefined, access: ReadAccess): Promise<Reply> {
  target.allow("prefix", "limit", "from", "revision", "wait", "consistency");
  if (!["", "true"].includes(target.text("prefix") ?? ""))
    throw invalid("prefix takes no value: write the prefix in the path, as in /kv/app/?prefix");
  const limit = Math.min(target.count("limit") ?? PAGE_KEYS, PAGE_KEYS);
  const requestedRevision = target.count("revision");
  const hasWait = target.parameters.has("wait");
  if (hasWait && requestedRevision !== undefined)
    throw invalid("a list at a revision never changes: leave out wait or revision");
  const start = target.parameters.get("from") ?? target.key;
  if (!start.subarray(0, target.key.length).equals(target.key))
    throw invalid("from must begin with the prefix");
  const range = { start, end: prefixRange(target.key).end };
  const linearizable = isLinearizable(target);
  const taggedKeysMax = hasWait || ifNoneMatch !== undefined ? Infinity : TAGGED_PAGES * limit;

  const run: Query["run"] = async ({ store }) => {
    const held = store.hold(store.unlessSkipped(requestedRevision ?? store.revision));
    try {
      const { revision } = held;
      const page = await held.range({ range, limit, maxBytes: PAGE_BYTES });
      // A list at a revision needs no tag, so the later pages do not scan the rest again.
      const etag = requestedRevision === undefined ? await listTag(held, range, page, taggedKeysMax) : null;
      if (etag !== null && namesTag(ifNoneMatch ?? "", etag)) return { reply: notModified(etag), revision };
      // The next page starts at the last key plus a zero byte, which is the smallest key after it.
      const from = `${percentEncoded(page.entries.at(-1)?.key ?? start)}%00`;
      const consistency = linearizable ? "" : "&consistency=serializable";
      const next = `/kv/${percentEncoded(target.key)}?prefix&limit=${limit}&revision=${revision}&from=${from}${consistency}`;
      const entries = page.entries.map(({ key, modRevision, value }) => ({
        ...textOrBase64Field("key", key),
        ...textOrBase64Field("value", value),
        modRevision,
      }));
      const json = { revision, entries, next: page.more ? next : null };
      return { reply: jsonReply(200, json, etag === null ? {} : { etag }), revision };
    } finally {
      held.release();
    }
  };
  return readWhenChanged({ needs: range, isLarge: true, linearizable, run }, access, waitMsOf(target), false);
}

/** Holds a 304 or a 404 back until another status is due, or the time is over. */
async function readWhenChanged(
  query: Query,
  access: ReadAccess,
  waitMs: number,
  believesKeyExists: boolean,
): Promise<Reply> {
  let { reply, revision } = await access.read(query);
  const { status } = reply;
  if (status !== 304 && status !== 404) return reply;
  const isDeleted = status === 404 && believesKeyExists;
  const endMs = performance.now() + (isDeleted ? Math.min(waitMs, DELETED_WAIT_MS) : waitMs);
  while (reply.status === status) {
    const leftMs = endMs - performance.now();
    // The watch begins just after the revision that was read, so no change falls between the two.
    if (leftMs <= 0 || !(await access.awaitChange(query.needs, revision + 1, leftMs))) break;
    ({ reply, revision } = await access.read(query));
  }
  return reply;
}

function notModified(etag: string): Reply {
  return { status: 304, headers: { etag }, body: Buffer.alloc(0) };
}

function waitMsOf(target: Target): number {
  const waitMs = target.milliseconds("wait") ?? 0;
  if (waitMs <= WAIT_MS_MAX) return waitMs;
  throw invalid(`wait is ${JSON.stringify(target.text("wait"))}, but must be a time up to 1h, as in 30s`);
}

function isLinearizable(target: Target): boolean {
  const text = target.text("consistency") ?? "linearizable";
  if (text === "linearizable" || text === "serializable") return text === "linearizable";
  throw invalid(`consistency is ${JSON.stringify(text)}, but must be linearizable or serializable`);
}

function textOrBase64Field(name: string, bytes: Uint8Array): Record<string, string> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return isUtf8(bytes) ? { [name]: buffer.toString() } : { [`${name}Base64`]: buffer.toString("base64") };
}

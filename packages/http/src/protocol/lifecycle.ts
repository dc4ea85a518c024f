// This file serves PUT, HEAD and DELETE. An `Entry` is what is stored for a stream's path. An attempt returns null if
// another request has changed that path meanwhile, and `retryConflicts` then repeats it.
import { HttpError } from "../errors.js";
import type { Incoming, Reply, ReplyHeaders } from "../exchange.js";
import type { Position } from "../store/layout.js";
import { retryConflicts } from "../store/paths.js";
import type { Configuration, Entry, Paths } from "../store/paths.js";
import { configurationOf, mediaType, positionHeaders } from "./headers.js";
import { readBody, splitMessages } from "./messages.js";

/** Creates a stream. If an equal one exists, the request succeeds and its body is ignored. */
export async function create(paths: Paths, path: string, request: Incoming): Promise<Reply> {
  const wanted = configurationOf(request);
  const { bytes, records } = paths.limits;
  const messages = splitMessages(await readBody(request, bytes), wanted.contentType, records);
  return retryConflicts(async () => {
    const entry = await paths.find(path);
    // `raftkv import` reserves a path with an empty content type. Creating a stream there would make the sweeper delete
    // both the new stream and the imported one.
    if (entry?.contentType === "")
      throw new HttpError(
        503,
        "UNAVAILABLE",
        "this stream is being imported: wait, repeat an interrupted import, or give it up by deleting the path's key",
        { "retry-after": "1" },
      );
    if (entry !== null && entry.remainingMs > 0) {
      if (isSame(entry, wanted)) return describeEntry(paths, entry);
      const message = "a stream with another content type, expiry or closure exists at this path";
      throw new HttpError(409, "STREAM_EXISTS", message);
    }
    const created = await paths.create(path, entry, wanted, messages);
    if (created === null) return null;
    const location = request.origin + request.target.replace(/\?.*/s, "");
    return { status: 201, headers: { ...metadata(wanted, created.id, created.tail), location }, body: null };
  });
}

/** Reports a stream's metadata, without renewing its TTL. */
export function describe(paths: Paths, path: string): Promise<Reply> {
  return retryConflicts(async () => describeEntry(paths, await paths.require(path)));
}

export function remove(paths: Paths, path: string): Promise<Reply> {
  return retryConflicts(async () =>
    (await paths.delete(await paths.require(path))) ? { status: 204, headers: {}, body: null } : null,
  );
}

async function describeEntry(paths: Paths, entry: Entry): Promise<Reply | null> {
  const tail = await paths.tail(entry);
  return tail === null ? null : { status: 200, headers: metadata(entry, entry.id, tail), body: null };
}

function metadata(configuration: Configuration, id: string, tail: Position): ReplyHeaders {
  const { closed, contentType, expiresAt, ttlSeconds } = configuration;
  return {
    "content-type": contentType,
    ...positionHeaders(id, tail, closed),
    ...(ttlSeconds === null ? {} : { "stream-ttl": String(ttlSeconds) }),
    ...(expiresAt === null ? {} : { "stream-expires-at": expiresAt }),
  };
}

function isSame(one: Configuration, other: Configuration): boolean {
  const expiryMs = ({ expiresAt }: Configuration): number | null =>
    expiresAt === null ? null : Date.parse(expiresAt);
  return (
    mediaType(one.contentType) === mediaType(other.contentType) &&
    one.ttlSeconds === other.ttlSeconds &&
    expiryMs(one) === expiryMs(other) &&
    one.closed === other.closed
  );
}

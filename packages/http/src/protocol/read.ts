// This file serves GET: catch-up reads, long polls, and the start of server-sent events.
import { badRequest } from "../errors.js";
import type { Incoming, Reply } from "../exchange.js";
import type { Page } from "../store/pages.js";
import { retryConflicts } from "../store/paths.js";
import type { Entry } from "../store/paths.js";
import { eventReply, waitMsOf } from "./events.js";
import type { Sources } from "./events.js";
import { nextCursor, parseOffset, positionHeaders } from "./headers.js";
import { joinMessages } from "./messages.js";

export async function read(
  sources: Sources,
  path: string,
  query: URLSearchParams,
  request: Incoming,
): Promise<Reply> {
  const [live, queryOffset] = [parameter(query, "live"), parameter(query, "offset")];
  if (live !== null && live !== "long-poll" && live !== "sse")
    throw badRequest("live must be long-poll or sse");
  if (live !== null && queryOffset === null) throw badRequest("a live read needs an offset; -1 is the start");
  // An EventSource reconnects with its original URL, and sends its real position in this header.
  const offset = (live === "sse" && request.header("last-event-id")) || (queryOffset ?? "-1");
  const [entry, first] = await retryConflicts(() => firstPage(sources, path, offset));
  const cursor = live === null ? null : nextCursor(query.get("cursor"));
  if (live === "sse") return eventReply(sources, { path, entry, first, cursor, signal: request.signal });

  const mustWait = live !== null && first.messages.length === 0 && !first.isFinal;
  const page = mustWait
    ? await sources.pages.wait(entry, first.next, waitMsOf(entry, sources.idleMs), request.signal)
    : first;
  const { isFinal, isUpToDate, messages, next } = page;
  const headers: Record<string, string> = { ...positionHeaders(entry.id, next, isFinal) };
  if (isUpToDate) headers["stream-up-to-date"] = "true";
  if (cursor !== null && !isFinal) headers["stream-cursor"] = cursor;
  if (live !== null && messages.length === 0) return { status: 204, headers, body: null };
  if (offset !== "now") {
    // A cache must ask again each time, so that `authorize` sees every read and a deleted stream is gone at once.
    headers["cache-control"] = "private, no-cache";
    const state = isFinal ? "closed" : isUpToDate ? "open" : "partial";
    const etag = (headers["etag"] = `"${entry.id}:${next - messages.length}:${next}:${state}"`);
    if (request.header("if-none-match")?.includes(etag)) return { status: 304, headers, body: null };
  }
  headers["content-type"] = entry.contentType;
  return { status: 200, headers, body: joinMessages(messages, entry.contentType) };
}

function parameter(query: URLSearchParams, name: string): string | null {
  if (query.getAll(name).length > 1) throw badRequest(`${name} is given more than once`);
  return query.get(name);
}

/** Reads from `offset`, where "-1" is the start and "now" the end. Returns null if the path changed meanwhile. */
async function firstPage(
  { pages, paths }: Sources,
  path: string,
  offset: string,
): Promise<[Entry, Page] | null> {
  const entry = await paths.use(path);
  if (offset !== "now")
    return [entry, await pages.read(entry, offset === "-1" ? null : parseOffset(offset, entry.id))];
  const next = await paths.tail(entry);
  return next === null ? null : [entry, { messages: [], next, isUpToDate: true, isFinal: entry.closed }];
}

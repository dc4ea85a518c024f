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

/** The two offsets that a reader may name without having received them. */
const START = "-1";
const END = "now";

export async function read(
  sources: Sources,
  path: string,
  query: URLSearchParams,
  request: Incoming,
): Promise<Reply> {
  const live = parameter(query, "live");
  const queryOffset = parameter(query, "offset");
  if (live !== null && live !== "long-poll" && live !== "sse")
    throw badRequest("live must be long-poll or sse");
  if (live !== null && queryOffset === null) throw badRequest("a live read needs an offset; -1 is the start");
  // An EventSource reconnects with its original URL, and sends its real position in this header.
  const resumedOffset = live === "sse" ? request.header("last-event-id") : null;
  const offset = resumedOffset || (queryOffset ?? START);

  const [entry, first] = await retryConflicts(() => firstPage(sources, path, offset));
  const cursor = live === null ? null : nextCursor(query.get("cursor"));
  if (live === "sse") return eventReply(sources, { path, entry, first, cursor, signal: request.signal });

  const isLongPoll = live === "long-poll";
  const mustWait = isLongPoll && first.messages.length === 0 && !first.isFinal;
  const page = mustWait
    ? await sources.pages.wait(entry, first, waitMsOf(entry, sources.idleMs), request.signal)
    : first;
  const { isFinal, isUpToDate, messages } = page;
  const headers: Record<string, string> = { ...positionHeaders(entry.id, page, isFinal) };
  if (isUpToDate) headers["stream-up-to-date"] = "true";
  if (cursor !== null && !isFinal) headers["stream-cursor"] = cursor;
  if (isLongPoll && messages.length === 0) return { status: 204, headers, body: null };
  if (offset !== END) {
    // A cache must ask again each time, so that `authorize` sees every read and a deleted stream is gone at once.
    headers["cache-control"] = "private, no-cache";
    const etag = etagOf(entry, page);
    headers["etag"] = etag;
    if (request.header("if-none-match")?.includes(etag)) return { status: 304, headers, body: null };
  }
  headers["content-type"] = entry.contentType;
  return { status: 200, headers, body: joinMessages(messages, entry.contentType) };
}

function etagOf({ id }: Entry, page: Page): string {
  return `"${id}:${page.next - page.messages.length}:${page.next}:${page.timestampMs}:${stateAfter(page)}"`;
}

function stateAfter({ isFinal, isUpToDate }: Page): string {
  if (isFinal) return "closed";
  return isUpToDate ? "open" : "partial";
}

function parameter(query: URLSearchParams, name: string): string | null {
  if (query.getAll(name).length > 1) throw badRequest(`${name} is given more than once`);
  return query.get(name);
}

/** Reads from `offset`. Returns null if the path changed meanwhile. */
async function firstPage(
  { pages, paths }: Sources,
  path: string,
  offset: string,
): Promise<[Entry, Page] | null> {
  const entry = await paths.use(path);
  if (offset !== END)
    return [entry, await pages.read(entry, offset === START ? null : parseOffset(offset, entry.id))];
  const tail = await paths.tail(entry);
  return tail === null ? null : [entry, { messages: [], ...tail, isUpToDate: true, isFinal: entry.closed }];
}

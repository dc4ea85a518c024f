// This file produces server-sent events. Each `Page`, a batch of a stream's messages, becomes a `data` event and a
// `control` event with the next offset.
import { warnIfUnexpected } from "../errors.js";
import type { Incoming, Reply } from "../exchange.js";
import type { Page, Pages } from "../store/pages.js";
import type { Entry, Paths } from "../store/paths.js";
import { formatOffset, mediaType } from "./headers.js";
import { isJson, joinMessages } from "./messages.js";

/** The protocol asks servers to end a connection after about a minute. The reader is then authorized again. */
const CONNECTION_MS = 60_000;
/** Large events are written in slices, so that a slow link shows progress and is not mistaken for a stalled one. */
const SLICE_BYTES = 64 * 1024;
/** The most text that is delayed because it ends within a UTF-8 character. */
const DELAYED_BYTES_MAX = 4 * 1024 * 1024;
const KEEP_ALIVE = Buffer.from(": keep-alive\n\n");
/** By default a browser waits for seconds before it reconnects, during which its user would see no new text. */
const RECONNECT_SOON = Buffer.from("retry: 250\n\n");
const RECONNECT_LATER = Buffer.from("retry: 3000\n\n");

export interface Sources {
  readonly paths: Paths;
  readonly pages: Pages;
  readonly idleMs: number;
}

interface LiveRead {
  readonly path: string;
  readonly entry: Entry;
  readonly first: Page;
  readonly cursor: string | null;
  readonly signal: AbortSignal;
}

/** Returns how long a live read may wait before it must renew the path's TTL or notice its expiry. */
export function waitMsOf({ remainingMs, ttlSeconds }: Entry, idleMs: number): number {
  return Math.min(idleMs, ttlSeconds === null ? remainingMs : (ttlSeconds * 1000) / 2);
}

export function eventReply(sources: Sources, read: LiveRead): Reply {
  const headers = {
    "content-type": "text/event-stream",
    // Compressing middleware and nginx would otherwise hold events back in their buffers.
    "cache-control": "private, no-cache, no-store, no-transform",
    "x-accel-buffering": "no",
    ...(isBinary(read.entry) ? { "stream-sse-data-encoding": "base64" } : {}),
  };
  return { status: 200, headers, body: events(sources, read) };
}

/**
 * Replaces a 503 for a reconnecting EventSource with an empty event stream. An EventSource gives up for good after a
 * 503, but tries again after an empty stream.
 */
export function reconnectInstead(request: Incoming, failure: Reply): Reply {
  const isReconnecting = request.method === "GET" && request.header("last-event-id") !== null;
  if (failure.status !== 503 || !isReconnecting || request.header("accept") !== "text/event-stream")
    return failure;
  return {
    status: 200,
    headers: { "content-type": "text/event-stream" },
    body: Buffer.from("retry: 1000\n\n"),
  };
}

async function* events(sources: Sources, read: LiveRead): AsyncGenerator<Uint8Array, void, undefined> {
  const joiner = new CharacterJoiner(read.entry, sources.idleMs);
  let isFirst = true;
  try {
    for await (const newPage of livePages(sources, read)) {
      const page = joiner.add(newPage);
      if (page === null) {
        if (newPage.messages.length === 0) yield KEEP_ALIVE;
        continue;
      }
      const bytes = isFirst ? encodeFirstPage(page, read) : encodeLaterPage(page, read);
      isFirst = false;
      for (let at = 0; at < bytes.length; at += SLICE_BYTES) yield bytes.subarray(at, at + SLICE_BYTES);
    }
  } catch (error) {
    // The status has been sent, so the response just ends. The reader reconnects at its offset and then gets the error.
    warnIfUnexpected(error);
  }
}

/** Yields the stream's pages until the connection should end. An empty page means that a wait has timed out. */
async function* livePages(
  { idleMs, pages, paths }: Sources,
  { entry: initialEntry, first, path, signal }: LiveRead,
): AsyncGenerator<Page, void, undefined> {
  let entry = initialEntry;
  let page = first;
  const endAtMs = performance.now() + CONNECTION_MS;
  let checkAtMs = performance.now() + waitMsOf(entry, idleMs);
  yield page;
  while (!page.isFinal && !signal.aborted && !pages.isClosed && performance.now() < endAtMs) {
    if (performance.now() >= checkAtMs) {
      entry = await paths.use(path);
      if (entry.id !== initialEntry.id) return;
      checkAtMs = performance.now() + waitMsOf(entry, idleMs);
    }
    const waitMs = Math.ceil(Math.min(checkAtMs, endAtMs) - performance.now()) + 1;
    page = await (page.isUpToDate
      ? pages.wait(entry, page, Math.max(1, waitMs), signal)
      : pages.read(entry, page));
    yield page;
  }
}

/** Delays a page of text that ends within a UTF-8 character, to send it together with the next page. */
class CharacterJoiner {
  readonly #isText: boolean;
  readonly #delayMs: number;
  #delayedPage: Page | null = null;
  #releaseAtMs = 0;

  constructor(entry: Entry, idleMs: number) {
    this.#isText = !isBinary(entry);
    // A page that is still delayed when the connection ends is dropped, and the reader gets it after reconnecting. The
    // delay must therefore be shorter than a connection.
    this.#delayMs = Math.min(idleMs, CONNECTION_MS / 2);
  }

  /** Returns the page to send, or null if it is delayed. */
  add(newPage: Page): Page | null {
    const delayed = this.#delayedPage;
    const page =
      delayed === null ? newPage : { ...newPage, messages: [...delayed.messages, ...newPage.messages] };
    if (newPage.messages.length > 0) this.#releaseAtMs = performance.now() + this.#delayMs;
    // Text that is not UTF-8 may never complete its character, so a timeout or the size of the page ends the wait.
    const mayWait =
      performance.now() < this.#releaseAtMs && !page.isFinal && sizeOf(page) < DELAYED_BYTES_MAX;
    const delays = mayWait && this.#isText && endsWithinCharacter(page.messages);
    this.#delayedPage = delays ? page : null;
    return delays ? null : page;
  }
}

function sizeOf({ messages }: Page): number {
  return messages.reduce((sum, { length }) => sum + length, 0);
}

function isBinary({ contentType }: Entry): boolean {
  return !isJson(contentType) && !mediaType(contentType).startsWith("text/");
}

/**
 * Whether the messages end with a UTF-8 lead byte that lacks some of its continuation bytes. A writer that relays bytes
 * may split a character between appends, and a reader would then see two broken halves.
 */
function endsWithinCharacter(messages: readonly Uint8Array[]): boolean {
  const tail = Buffer.concat(messages.slice(-3).map((message) => message.subarray(-3))).toString("latin1");
  return /(?:[\xc2-\xf4]|[\xe0-\xf4][\x80-\xbf]|[\xf0-\xf4][\x80-\xbf]{2})$/.test(tail);
}

function encodeFirstPage(page: Page, read: LiveRead): Buffer {
  // An EventSource that is left open keeps reconnecting at the end of a closed stream, so slow it down.
  const isOver = page.isFinal && page.messages.length === 0;
  return Buffer.concat([isOver ? RECONNECT_LATER : RECONNECT_SOON, encodePage(page, read)]);
}

function encodeLaterPage(page: Page, read: LiveRead): Buffer {
  const hasNews = page.messages.length > 0 || page.isFinal;
  return hasNews ? encodePage(page, read) : KEEP_ALIVE;
}

function encodePage(page: Page, { cursor, entry }: LiveRead): Buffer {
  const { isFinal, isUpToDate, messages } = page;
  const offset = formatOffset(entry.id, page);
  const control = {
    streamNextOffset: offset,
    ...(isFinal ? { streamClosed: true } : { streamCursor: cursor }),
    ...(isUpToDate ? { upToDate: true } : {}),
  };
  // Latin-1 maps each byte to one character, so the text passes through without being decoded.
  const payload = joinMessages(messages, entry.contentType).toString(isBinary(entry) ? "base64" : "latin1");
  const data = messages.length === 0 ? "" : encodeEvent("data", payload, offset);
  return Buffer.from(data + encodeEvent("control", JSON.stringify(control), offset), "latin1");
}

/** Every line of the payload gets a field name, so the payload cannot end the event or forge another one. */
function encodeEvent(type: string, payload: string, id: string): string {
  // A reader drops one space after the colon, so a line that starts with a space needs another.
  const lines = payload.split(/\r\n|\r|\n/).map((line) => `data:${line.startsWith(" ") ? " " : ""}${line}\n`);
  return `event: ${type}\n${lines.join("")}id: ${id}\n\n`;
}

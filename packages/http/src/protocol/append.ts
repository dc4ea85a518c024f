// This file serves POST, which appends to a stream, closes it, or does both.
//
// A "producer" is a writer that numbers its requests, so that each is applied exactly once and in order. It sends an
// id, an epoch, and a sequence number that starts at 0 in each epoch. A higher epoch fences off the lower ones. A
// producer pipelines its requests, so one may arrive before its predecessor, which is called a gap.
import { setTimeout as sleep } from "node:timers/promises";
import { HttpError, badRequest, unavailable } from "../errors.js";
import type { Incoming, Reply, ReplyHeaders } from "../exchange.js";
import { producerKey, streamSeqKey } from "../store/layout.js";
import type { ProducerValue } from "../store/layout.js";
import { retryConflicts } from "../store/paths.js";
import type { Entry, Paths } from "../store/paths.js";
import {
  asksToClose,
  contentTypeOf,
  mediaType,
  positionHeaders,
  producerOf,
  storedHeader,
} from "./headers.js";
import type { Producer } from "./headers.js";
import { readBody, splitMessages } from "./messages.js";

/** The protocol's clients keep this many requests in flight by default. */
const PIPELINE_REQUESTS = 5;
/** An `EarlyRequest` is tried again after each of these pauses, in case its epoch has started meanwhile. */
const EPOCH_PAUSES_MS = [10, 20, 40, 80, 160, 320, 640, 1_280];
/** A request that meets a gap is tried again after each of these pauses. That is cheaper than a 409 and a resend. */
const GAP_PAUSES_MS = Array.from({ length: 24 }, () => 4);
/** Each waiting request keeps its body in memory, so their number is limited. */
const WAITING_MAX = 64;

/** The request's epoch has not started, and its sequence number is too high for a default pipeline to explain that. */
class EarlyRequest extends HttpError {
  constructor() {
    super(400, "INVALID_ARGUMENT", "a new epoch must start at producer-seq 0");
  }
}

/** The pauses that one request has left. */
class Pauses {
  readonly #forEpoch = EPOCH_PAUSES_MS.values();
  readonly #forGap = GAP_PAUSES_MS.values();

  /** Returns the next pause in milliseconds, or null if the error is not one to wait out or its pauses are used up. */
  after(error: unknown): number | null {
    if (error instanceof EarlyRequest) return this.#forEpoch.next().value ?? null;
    const isGap = error instanceof HttpError && error.code === "PRODUCER_GAP";
    return isGap ? (this.#forGap.next().value ?? null) : null;
  }
}

interface Append {
  readonly path: string;
  readonly body: Buffer;
  /** This is null exactly if the body is empty. */
  readonly contentType: string | null;
  readonly closes: boolean;
  readonly producer: Producer | null;
  readonly streamSeq: string | null;
}

export class Appends {
  readonly #paths: Paths;
  /** The last request in the queue of each path and producer. */
  readonly #queueTails = new Map<string, Promise<unknown>>();
  readonly #pendingReplies = new Set<Promise<Reply>>();
  #pausedCount = 0;

  constructor(paths: Paths) {
    this.#paths = paths;
  }

  async append(path: string, request: Incoming): Promise<Reply> {
    const producer = producerOf(request);
    const closes = asksToClose(request);
    const streamSeq = storedHeader(request, "stream-seq");
    const body = await readBody(request, this.#paths.limits.bytes);
    if (body.length === 0 && !closes) throw badRequest("an append needs a body, unless it closes the stream");
    const contentType = body.length === 0 ? null : contentTypeOf(request);
    if (body.length > 0 && contentType === null) throw badRequest("an append needs a content-type");
    const append = { path, body, contentType, closes, producer, streamSeq };
    if (producer === null) return retryConflicts(() => this.#attempt(append));
    const reply = this.#produce(append, producer, request.signal);
    this.#pendingReplies.add(reply);
    return reply.finally(() => this.#pendingReplies.delete(reply));
  }

  /** Resolves when the producers' requests that have fully arrived by now have their answers. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#pendingReplies);
  }

  /**
   * Runs a producer's request, and retries it for a while if it came too early. It pauses outside the producer's queue,
   * because its predecessor may have to pass through that queue.
   */
  async #produce(append: Append, producer: Producer, signal: AbortSignal): Promise<Reply> {
    const pauses = new Pauses();
    for (;;) {
      try {
        return await this.#inTurn(`${append.path}\n${producer.id}`, async () => {
          // During an outage, a producer's abandoned requests must not pile up in front of its retries.
          if (signal.aborted) throw unavailable();
          return retryConflicts(() => this.#attempt(append));
        });
      } catch (error) {
        const pauseMs = pauses.after(error);
        if (pauseMs === null) throw error;
        if (this.#pausedCount === WAITING_MAX)
          throw error instanceof EarlyRequest ? gapError(0, producer.seq) : error;
        this.#pausedCount += 1;
        await sleep(pauseMs);
        this.#pausedCount -= 1;
      }
    }
  }

  /** Runs one producer's requests one at a time. If they ran concurrently, the later ones would look like gaps. */
  #inTurn(queueKey: string, work: () => Promise<Reply>): Promise<Reply> {
    const turn = (this.#queueTails.get(queueKey) ?? Promise.resolve()).then(work, work).finally(() => {
      if (this.#queueTails.get(queueKey) === turn) this.#queueTails.delete(queueKey);
    });
    this.#queueTails.set(queueKey, turn);
    return turn;
  }

  /** Validates and commits the append. Returns null if another request changed what this one has read. */
  async #attempt(append: Append): Promise<Reply | null> {
    const { closes, producer, streamSeq } = append;
    const entry = await this.#paths.use(append.path);
    const writes = stateWrites(entry.id, append);
    const storedState = await this.#paths.readState(entry, [...writes.keys()]);
    if (storedState === null) return null;

    const producerState = producer === null ? undefined : storedState.get(producerKey(entry.id, producer.id));
    const lastAccepted =
      producerState === undefined ? null : (JSON.parse(producerState.text()) as ProducerValue);
    if (producer !== null && lastAccepted !== null) {
      checkNotFenced(producer, lastAccepted);
      const isDuplicate = producer.epoch === lastAccepted.epoch && producer.seq <= lastAccepted.seq;
      if (isDuplicate) return this.#replyUnchanged(entry, lastAccepted);
    }
    if (entry.closed) {
      const reply = await this.#replyUnchanged(entry, null);
      // A request that only closes the stream may be repeated.
      const onlyCloses = append.contentType === null;
      if (reply === null || onlyCloses) return reply;
      throw new HttpError(409, "STREAM_CLOSED", "the stream is closed", reply.headers);
    }
    const messages = this.#messagesOf(append, entry);
    if (producer !== null) checkNextInLine(producer, lastAccepted);
    const lastStreamSeq = storedState.get(streamSeqKey(entry.id))?.text();
    if (streamSeq !== null && lastStreamSeq !== undefined && streamSeq <= lastStreamSeq)
      throw new HttpError(409, "STALE_STREAM_SEQ", "stream-seq must sort after the stream's last one");

    const state = [...writes].map(([key, value]) => ({ key, value, old: storedState.get(key) ?? null }));
    const tail = await this.#paths.append(entry, { messages, closes }, state);
    if (tail === null) return null;
    const headers = { ...positionHeaders(entry.id, tail, closes), ...producerHeaders(producer) };
    return { status: producer !== null && messages.length > 0 ? 200 : 204, headers, body: null };
  }

  #messagesOf({ body, contentType }: Append, entry: Entry): Uint8Array[] {
    if (contentType === null) return [];
    if (mediaType(contentType) !== mediaType(entry.contentType))
      throw new HttpError(409, "WRONG_CONTENT_TYPE", `the stream's content type is ${entry.contentType}`);
    const messages = splitMessages(body, contentType, this.#paths.limits.records);
    if (messages.length === 0) throw badRequest("an empty array has no message to append");
    return messages;
  }

  /** Answers a request whose effect the stream already has. */
  async #replyUnchanged(entry: Entry, producer: ProducerValue | null): Promise<Reply | null> {
    const tail = await this.#paths.tail(entry);
    if (tail === null) return null;
    const headers = { ...positionHeaders(entry.id, tail, entry.closed), ...producerHeaders(producer) };
    return { status: 204, headers, body: null };
  }
}

/** Returns the state keys that the append would write, with their new values. */
function stateWrites(id: string, { producer, streamSeq }: Append): Map<string, string> {
  const writes = new Map<string, string>();
  if (producer !== null) {
    const value: ProducerValue = { epoch: producer.epoch, seq: producer.seq };
    writes.set(producerKey(id, producer.id), JSON.stringify(value));
  }
  if (streamSeq !== null) writes.set(streamSeqKey(id), streamSeq);
  return writes;
}

function checkNotFenced({ epoch }: Producer, lastAccepted: ProducerValue): void {
  if (epoch >= lastAccepted.epoch) return;
  const headers = { "producer-epoch": String(lastAccepted.epoch) };
  throw new HttpError(403, "STALE_EPOCH", "the producer has moved on to a later epoch", headers);
}

/**
 * Throws unless this is the producer's next request. The protocol prescribes 400 if a new epoch does not start at 0,
 * and its clients then drop the messages. Behind a load balancer, though, pipelined requests overtake each other. The
 * first few requests of an epoch therefore get the 409 of a gap, after which the clients resend them.
 */
function checkNextInLine({ epoch, seq }: Producer, lastAccepted: ProducerValue | null): void {
  const expected = lastAccepted?.epoch === epoch ? lastAccepted.seq + 1 : 0;
  if (seq === expected) return;
  if (lastAccepted !== null && epoch > lastAccepted.epoch && seq >= PIPELINE_REQUESTS)
    throw new EarlyRequest();
  throw gapError(expected, seq);
}

function gapError(expected: number, seq: number): HttpError {
  const headers = { "producer-expected-seq": String(expected), "producer-received-seq": String(seq) };
  return new HttpError(409, "PRODUCER_GAP", `the producer's request ${expected} has not arrived`, headers);
}

function producerHeaders(producer: ProducerValue | null): ReplyHeaders {
  if (producer === null) return {};
  return { "producer-epoch": String(producer.epoch), "producer-seq": String(producer.seq) };
}

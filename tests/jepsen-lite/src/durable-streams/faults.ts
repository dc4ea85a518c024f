import { setTimeout as sleep } from "node:timers/promises";
import { log, until } from "@raftkv/kit";
import type { Cluster } from "@raftkv/kit/cluster";
import { load } from "./libraries.js";
import { inTurn, startHandlers } from "./servers.js";
import type { Server } from "./servers.js";

/** The parts of `@durable-streams/client` that this check uses. */
interface ProtocolClient {
  readonly DurableStream: { create(options: object): Promise<unknown> };
  readonly IdempotentProducer: new (stream: unknown, id: string, options: object) => Producer;
  stream(options: object): Promise<Session>;
}

interface Producer {
  readonly inFlightCount: number;
  append(message: string): void;
  close(): Promise<unknown>;
}

interface Session {
  readonly closed: Promise<void>;
  subscribeJson(
    take: (batch: { items: { n: number }[]; offset: string; streamClosed: boolean }) => void,
  ): void;
}

/** The client library is given this URL, and its `fetch` replaces the origin with that of the next handler. */
const URL_OF_STREAM = "http://127.0.0.1/v1/stream/numbers";
const BATCH_MESSAGES = 200;
const FAULTS = ["handler", "leader", "handler", "handler", "leader", "handler", "leader", "handler"] as const;
const RETRY_MS = 50;
const LIMIT_MS = 300_000;

/** Follows the stream to its end, and resumes at its last offset whenever its connection breaks. */
class Reader {
  next = 0;
  wrong: string | null = null;
  isDone = false;
  resumes = -1;
  #offset = "-1";

  async follow(
    library: ProtocolClient,
    options: { readonly signal: AbortSignal } & Record<string, unknown>,
  ): Promise<void> {
    while (!this.isDone && !options.signal.aborted) {
      this.resumes += 1;
      const attempt = new AbortController();
      const signal = AbortSignal.any([attempt.signal, options.signal]);
      try {
        const session = await library.stream({ ...options, offset: this.#offset, signal });
        session.subscribeJson(({ items, offset, streamClosed }) => {
          // The library reports the end of a session before it has delivered the last batch.
          if (signal.aborted) return;
          for (const { n } of items) {
            if (n !== this.next) this.wrong ??= `expected message ${this.next}, got ${n}`;
            this.next = n + 1;
          }
          this.#offset = offset;
          this.isDone = streamClosed;
        });
        await session.closed;
      } catch {
        // A killed handler breaks the connection.
      }
      await sleep(RETRY_MS);
      attempt.abort();
    }
  }
}

export async function followUnderFaults(
  nodes: Cluster,
  messages: number,
  readerCount: number,
): Promise<boolean> {
  const library = load("@durable-streams/client") as ProtocolClient;
  const handlers = await startHandlers(nodes.endpoints, "faults/", 3);
  const nextUrl = inTurn(handlers);
  const over = new AbortController();
  const answers = new Map<string, number>();
  const deal = (url: string | URL, init: RequestInit): Promise<Response> =>
    fetch(String(url).replace("http://127.0.0.1", nextUrl()), init);
  // The library's producer leaves retries to its `fetch`.
  const dealAndRetry = async (url: string, init: RequestInit): Promise<Response> => {
    for (;;) {
      const response = await deal(url, init).catch(() => null);
      const answer = String(response?.status ?? "broken");
      answers.set(answer, (answers.get(answer) ?? 0) + 1);
      if (response !== null && response.status < 500) return response;
      await sleep(RETRY_MS, null, { signal: over.signal });
    }
  };

  try {
    const stream = await library.DurableStream.create({
      url: URL_OF_STREAM,
      contentType: "application/json",
      fetch: deal,
    });
    const readers = Array.from({ length: readerCount }, () => new Reader());
    for (const [at, reader] of readers.entries()) {
      const live = at % 4 === 3 ? "long-poll" : "sse";
      void reader.follow(library, { url: URL_OF_STREAM, live, fetch: deal, signal: over.signal });
    }
    const errors: unknown[] = [];
    const producer = new library.IdempotentProducer(stream, "producer", {
      fetch: dealAndRetry,
      onError: (error: unknown) => errors.push(error),
    });

    let written = 0;
    let faults = 0;
    let recovery: Promise<unknown> = Promise.resolve();
    while (written < messages && errors.length === 0) {
      // Each fault strikes while batches are in flight, and only after the previous fault has been repaired.
      const isDue = faults < FAULTS.length && written >= (messages * (faults + 1)) / (FAULTS.length + 1);
      if (isDue) await recovery;
      const end = Math.min(messages, written + Math.min(BATCH_MESSAGES, Math.ceil(messages / 100)));
      for (; written < end; written += 1) producer.append(JSON.stringify({ n: written }));
      await sleep(10);
      if (isDue)
        recovery =
          FAULTS[faults++] === "leader" ? killLeader(nodes) : restart(handlers[faults % 3] as Server);
      await until("the producer has room", () => producer.inFlightCount < 5, { limitMs: LIMIT_MS });
    }
    await producer.close();
    await recovery;
    await until("the readers end", () => readers.every(({ isDone }) => isDone), { limitMs: LIMIT_MS });

    const wrong = readers.flatMap(
      (one) => one.wrong ?? (one.next === messages ? [] : `ended after ${one.next}`),
    );
    for (const line of [...errors, ...wrong].slice(0, 10)) log(`WRONG: ${String(line)}`);
    const resumes = readers.reduce((sum, reader) => sum + reader.resumes, 0);
    log(
      `faults: killed ${FAULTS.slice(0, faults).join(", ")}; the producer's answers: ${JSON.stringify(Object.fromEntries(answers))}`,
    );
    log(
      `faults: ${readerCount - wrong.length} of ${readerCount} readers have ${messages} messages once and in order; they resumed ${resumes} times`,
    );
    return errors.length === 0 && wrong.length === 0 && faults === FAULTS.length;
  } finally {
    over.abort();
    await Promise.all(handlers.map((handler) => handler.kill()));
  }
}

async function killLeader(nodes: Cluster): Promise<void> {
  const { name } = await nodes.leader();
  await nodes.kill(name);
  await nodes.start(name);
}

async function restart(handler: Server): Promise<void> {
  await handler.kill();
  await handler.start();
}

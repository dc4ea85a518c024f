import { setTimeout as delay } from "node:timers/promises";
import { Watch } from "@raftkv/etcd";
import type { GrpcStream, WatchRequest, WatchResponse } from "@raftkv/etcd";
import { isTransient } from "./link.js";
import type { Link } from "./link.js";

const REOPEN_MS = 250;

/** A watch on the imported keys in etcd, which reopens itself after a failure. */
export class Changes {
  readonly #source: Link;
  #stream: GrpcStream<WatchRequest, WatchResponse> | null = null;
  /** The result that `next` has not consumed yet. A null response means that the stream has ended. */
  #pending: { readonly response: WatchResponse | null; readonly error?: unknown } | null = null;
  #wake: (() => void) | null = null;

  constructor(source: Link) {
    this.#source = source;
  }

  /** Returns the next response, or null after `waitMs` or a failure. If no watch is open, opens one at `revision`. */
  async next(revision: number, waitMs: number): Promise<WatchResponse | null> {
    const stream = this.#stream ?? (await this.#open(revision));
    if (this.#pending === null) {
      const timer = setTimeout(() => this.#wake?.(), waitMs);
      await new Promise<void>((resolve) => (this.#wake = resolve));
      clearTimeout(timer);
    }
    if (this.#pending === null) return null;
    const { error, response } = this.#pending;
    this.#pending = null;
    if (response !== null) {
      this.#read(stream);
      return response;
    }
    this.close();
    if (error !== undefined && !isTransient(error)) throw error;
    await delay(REOPEN_MS);
    return null;
  }

  close(): void {
    this.#stream?.cancel();
    this.#stream = null;
    this.#pending = null;
  }

  async #open(start_revision: number): Promise<GrpcStream<WatchRequest, WatchResponse>> {
    const stream = await this.#source.attempt(async (client, { metadata = {} }) =>
      client.open(Watch.Watch, { metadata }),
    );
    stream.send({ create_request: { ...this.#source.range, start_revision } });
    this.#stream = stream;
    this.#read(stream);
    return stream;
  }

  #read(stream: GrpcStream<WatchRequest, WatchResponse>): void {
    const tell = (response: WatchResponse | null, error?: unknown): void => {
      if (this.#stream !== stream) return;
      this.#pending = { response, error };
      this.#wake?.();
    };
    stream.next().then(tell, (error: unknown) => tell(null, error));
  }
}

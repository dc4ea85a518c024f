import { del, put, streamOfKey } from "@raftkv/client";
import type { Appender, Client, Operation, RaftKvError } from "@raftkv/client";
import { leaseNumberOf } from "@raftkv/etcd";
import type { KeyValue } from "@raftkv/etcd";

const BATCH_KEYS = 100;
const BATCH_BYTES = 512 * 1024;
const PIPELINE_SIZE = 32;

/** Writes to the cluster in order, each write once, also over a change of its leader. After a failure it is of no more use. */
export class Writer {
  /** How many transactions were begun. Each makes one revision at most. */
  transactions = 0;
  readonly #appender: Appender;
  #operations: Operation[] = [];
  #bytes = 0;
  #failure: Error | null = null;

  constructor(client: Client, batchTimeoutMs: number) {
    this.#appender = client.appender({ pipelineSize: PIPELINE_SIZE, batchTimeoutMs });
  }

  put({ key, lease, value }: KeyValue): Promise<void> {
    // A key of etcd may happen to look like the chunk of a stream.
    const fields = { anyKey: streamOfKey(key) !== null, lease: leaseNumberOf(lease) };
    return this.#add(put(key, value, fields), key.length + value.length);
  }

  delete(key: Buffer): Promise<void> {
    return this.#add(del(key), key.length);
  }

  /** What follows gets a later revision. One transaction must not change a key twice. */
  async endTransaction(): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    if (this.#operations.length === 0) return;
    const operations = this.#operations;
    this.#operations = [];
    this.#bytes = 0;
    this.transactions += 1;
    const waiting = this.#appender.append(operations, (_result, error) => {
      this.#failure ??= error;
    });
    await waiting.catch((error: unknown) => this.#fail(error));
  }

  /** Resolves when everything is durable. */
  async flush(): Promise<void> {
    await this.endTransaction();
    await this.#appender.flush().catch((error: unknown) => this.#fail(error));
    if (this.#failure !== null) throw this.#failure;
  }

  /** Waits for what is under way, whatever becomes of it. */
  async close(): Promise<void> {
    await this.#appender.close().catch(() => undefined);
  }

  async #add(operation: Operation, bytes: number): Promise<void> {
    if (this.#operations.length === BATCH_KEYS || this.#bytes + bytes > BATCH_BYTES)
      await this.endTransaction();
    this.#operations.push(operation);
    this.#bytes += bytes;
  }

  /** What fails behind the first failure is only CLOSED. */
  #fail(error: unknown): never {
    const { cause, code } = error as RaftKvError;
    throw this.#failure ?? (code === "CLOSED" && cause instanceof Error ? cause : error);
  }
}

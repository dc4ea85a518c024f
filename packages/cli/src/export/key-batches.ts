import type { Appender, AppenderOptions, Client, Operation, RaftKvError } from "@raftkv/client";
import { isRefusal, naming, quoted } from "./naming.js";

export const BATCH_KEYS = 100;
const BATCH_BYTES = 512 * 1024;
/** The cluster gives these for a transaction as a whole, whichever branch would be taken. */
const JUDGED_AHEAD = new Set(["TOO_LARGE", "INVALID_ARGUMENT", "PERMISSION_DENIED", "NOT_UPGRADED"]);

/** A put or a delete of an import. */
export interface KeyChange {
  readonly operation: Operation;
  readonly key: Buffer;
  /** The size of key and value. */
  readonly bytes: number;
  /** The line of an export that has it. */
  readonly line?: number;
}

export interface KeyBatchesOptions extends Pick<AppenderOptions, "pipelineSize" | "batchTimeoutMs"> {
  readonly keysMax?: number | undefined;
  readonly onRevision?: (revision: number) => void;
}

/**
 * Gathers changes to transactions, and writes them in order, each once, also over a change of the leader.
 * After a failure it is of no more use. The error names the key that has caused it, or else the keys of its batch.
 */
export class KeyBatches {
  /** How many transactions were begun. Each makes one revision at most. */
  transactions = 0;
  readonly #client: Client;
  readonly #appender: Appender;
  readonly #keysMax: number;
  readonly #onRevision: KeyBatchesOptions["onRevision"];
  /** A transaction changes no key twice. */
  readonly #keys = new Set<string>();
  #changes: KeyChange[] = [];
  #bytes = 0;
  #failed: { readonly error: RaftKvError; readonly changes: readonly KeyChange[] } | null = null;
  #named: Promise<RaftKvError> | null = null;

  constructor(client: Client, { keysMax = BATCH_KEYS, onRevision, ...options }: KeyBatchesOptions) {
    this.#client = client;
    this.#appender = client.appender(options);
    this.#keysMax = keysMax;
    this.#onRevision = onRevision;
  }

  async add(change: KeyChange): Promise<void> {
    const name = change.key.toString("latin1");
    const isFull = this.#changes.length === this.#keysMax || this.#bytes + change.bytes > BATCH_BYTES;
    if (isFull || this.#keys.has(name)) await this.endTransaction();
    this.#changes.push(change);
    this.#keys.add(name);
    this.#bytes += change.bytes;
  }

  /** Ends the batch, so that the next change gets a later revision. */
  async endTransaction(): Promise<void> {
    const changes = this.#changes;
    if (this.#failed === null && changes.length > 0) {
      this.#changes = [];
      this.#keys.clear();
      this.#bytes = 0;
      this.transactions += 1;
      const operations = changes.map(({ operation }) => operation);
      await this.#appender
        .append(operations, (result, error) => {
          if (error !== null) this.#failed ??= { error, changes };
          else if (result !== null) this.#onRevision?.(result.revision);
        })
        .catch(async (error: unknown) => {
          // An earlier batch may fail yet, and its failure is the cause then.
          await this.close();
          this.#failed ??= { error: error as RaftKvError, changes };
        });
    }
    await this.#throwFailure();
  }

  /** Resolves when everything is durable. */
  async flush(): Promise<void> {
    await this.endTransaction();
    await this.#appender.flush().catch(() => undefined);
    await this.#throwFailure();
  }

  /** Waits for what is under way, whatever becomes of it. */
  async close(): Promise<void> {
    await this.#appender.close();
  }

  async #throwFailure(): Promise<void> {
    if (this.#failed === null) return;
    const { changes, error } = this.#failed;
    throw await (this.#named ??= this.#narrowed(changes, error));
  }

  /** Halves a refused batch for as long as one half is refused for the same reason. */
  async #narrowed(changes: readonly KeyChange[], error: RaftKvError): Promise<RaftKvError> {
    // Only a key with a zero byte can be a stream's.
    if (error.code === "RESERVED_KEY")
      return naming(textOf(changes.filter(({ key }) => key.includes(0))), error);
    if (changes.length === 1 || !JUDGED_AHEAD.has(error.code)) return naming(textOf(changes), error);
    const middle = changes.length >> 1;
    for (const half of [changes.slice(0, middle), changes.slice(middle)]) {
      // Without compares the other branch is taken, so this writes nothing.
      const trial = this.#client.txn().else(...half.map(({ operation }) => operation));
      const refusal: unknown = await trial.commit().catch((found: unknown) => found);
      if (isRefusal(refusal) && refusal.code === error.code) return this.#narrowed(half, refusal);
    }
    return naming(textOf(changes), error);
  }
}

function textOf(changes: readonly KeyChange[]): string {
  const [first, last] = [changes[0], changes.at(-1)].map((change) =>
    change === undefined
      ? ""
      : quoted(change.key) + (change.line === undefined ? "" : ` (line ${change.line})`),
  );
  return changes.length === 1 ? `the key ${first}` : `the ${changes.length} keys from ${first} to ${last}`;
}

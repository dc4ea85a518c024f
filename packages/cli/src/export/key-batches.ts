import type { Appender, AppenderOptions, Client, Operation, RaftKvError } from "@raftkv/client";
import { isRefusal, naming, quoted } from "./naming.js";

export const BATCH_KEYS = 100;
const BATCH_BYTES = 512 * 1024;
/**
 * The cluster raises these errors for any operation in a transaction, even one in the branch that does not run.
 * `#diagnose` uses this to test operations without writing them: it puts them in the unused branch.
 */
const WHOLE_TXN_ERRORS = new Set(["TOO_LARGE", "INVALID_ARGUMENT", "PERMISSION_DENIED", "NOT_UPGRADED"]);

export interface KeyChange {
  readonly operation: Operation;
  readonly key: Buffer;
  /** The combined size of the key and the value. */
  readonly bytes: number;
  readonly line?: number;
  /** The number of operations and compares in a nested transaction. The default is 1. */
  readonly weight?: number;
  /** Is called if the operation is a nested transaction whose compares have failed. */
  readonly onSkipped?: () => void;
}

export interface KeyBatchesOptions extends Pick<AppenderOptions, "pipelineSize" | "batchTimeoutMs"> {
  readonly keysMax?: number | undefined;
  readonly onRevision?: (revision: number) => void;
}

/**
 * Batches changes into transactions and writes them in order, exactly once, even across leader changes. The first
 * failure is final. Its error names the offending key if possible, and otherwise the keys of the failed batch.
 */
export class KeyBatches {
  readonly #client: Client;
  readonly #appender: Appender;
  readonly #keysMax: number;
  readonly #onRevision: KeyBatchesOptions["onRevision"];
  /** The keys in the current batch. A transaction must not change the same key twice. */
  readonly #keys = new Set<string>();
  #changes: KeyChange[] = [];
  #bytes = 0;
  #weight = 0;
  #firstFailure: { readonly error: RaftKvError; readonly changes: readonly KeyChange[] } | null = null;
  /** The error of `#firstFailure` with its key named. It is cached, because finding the key takes requests. */
  #diagnosis: Promise<RaftKvError> | null = null;

  constructor(client: Client, { keysMax = BATCH_KEYS, onRevision, ...options }: KeyBatchesOptions) {
    this.#client = client;
    this.#appender = client.appender(options);
    this.#keysMax = keysMax;
    this.#onRevision = onRevision;
  }

  async add(change: KeyChange): Promise<void> {
    const name = change.key.toString("latin1");
    const { weight = 1 } = change;
    const isFull = this.#weight + weight > this.#keysMax || this.#bytes + change.bytes > BATCH_BYTES;
    if (isFull || this.#keys.has(name)) await this.endTransaction();
    this.#changes.push(change);
    this.#keys.add(name);
    this.#bytes += change.bytes;
    this.#weight += weight;
  }

  /** Sends the current batch, so that the next change gets a later revision. */
  async endTransaction(): Promise<void> {
    const changes = this.#changes;
    if (this.#firstFailure === null && changes.length > 0) {
      this.#changes = [];
      this.#keys.clear();
      this.#bytes = 0;
      this.#weight = 0;
      const operations = changes.map(({ operation }) => operation);
      await this.#appender
        .append(operations, (result, error) => {
          if (error !== null) this.#firstFailure ??= { error, changes };
          else if (result !== null) this.#onRevision?.(result.revision);
          for (const [at, operationResult] of result?.results.entries() ?? [])
            if (operationResult.kind === "txn" && !operationResult.succeeded) changes[at]?.onSkipped?.();
        })
        .catch(async (error: unknown) => {
          // An earlier batch may still fail, and its error would be the root cause.
          await this.close();
          this.#firstFailure ??= { error: error as RaftKvError, changes };
        });
    }
    await this.#throwFailure();
  }

  /** Resolves when all added changes are durable. */
  async flush(): Promise<void> {
    await this.endTransaction();
    await this.#appender.flush().catch(() => undefined);
    await this.#throwFailure();
  }

  /** Waits for the transactions in flight, whether they succeed or fail. */
  async close(): Promise<void> {
    await this.#appender.close();
  }

  async #throwFailure(): Promise<void> {
    if (this.#firstFailure === null) return;
    const { changes, error } = this.#firstFailure;
    throw await (this.#diagnosis ??= this.#diagnose(changes, error));
  }

  /** Bisects a rejected batch to find the key that caused the error. */
  async #diagnose(changes: readonly KeyChange[], error: RaftKvError): Promise<RaftKvError> {
    // Only a key that contains a zero byte can be reserved for a stream, so the error names just those keys.
    if (error.code === "RESERVED_KEY")
      return naming(describeKeys(changes.filter(({ key }) => key.includes(0))), error);
    if (changes.length === 1 || !WHOLE_TXN_ERRORS.has(error.code))
      return naming(describeKeys(changes), error);
    const middle = changes.length >> 1;
    for (const half of [changes.slice(0, middle), changes.slice(middle)]) {
      // A transaction without compares always takes the `then` branch, so this trial writes nothing.
      const trial = this.#client.txn().else(...half.map(({ operation }) => operation));
      const refusal: unknown = await trial.commit().catch((thrown: unknown) => thrown);
      if (isRefusal(refusal) && refusal.code === error.code) return this.#diagnose(half, refusal);
    }
    return naming(describeKeys(changes), error);
  }
}

function describeKeys(changes: readonly KeyChange[]): string {
  const [first, last] = [changes[0], changes.at(-1)].map((change) =>
    change === undefined
      ? ""
      : quoted(change.key) + (change.line === undefined ? "" : ` (line ${change.line})`),
  );
  return changes.length === 1 ? `the key ${first}` : `the ${changes.length} keys from ${first} to ${last}`;
}

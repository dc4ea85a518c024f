import { rm } from "node:fs/promises";
import { join } from "node:path";
import { StateMachine, bootstrapCatalog } from "@raftkv/fsm";
import {
  Store,
  StoreCorruptError,
  installSnapshot,
  levelFailure,
  peekCheckpoint,
  settleSnapshot,
} from "@raftkv/store";
import type { HashPoint } from "@raftkv/fsm";
import type { CopyReader, LogBegin, SnapshotReader, StoreOptions, WhenDurable } from "@raftkv/store";
import { invariant, logIndex } from "raft-ts";
import type { LogIndex } from "raft-ts";

/** The known facts about a store that was left closed because it is damaged. */
export interface UnopenedStore {
  readonly damage: StoreCorruptError;
  /** 0 if the checkpoint cannot be read. */
  readonly generation: number;
  readonly appliedIndex: number;
}

/**
 * A group's store and state machine on this node. Installing a snapshot replaces both (S10).
 *
 * The replica is in one of three states, and `store` is null in all but the first:
 * - Intact: `#live` holds the open store.
 * - Damaged: `#damage` is set. If the store could not even be opened, `#unopened` describes it.
 * - Being replaced by a snapshot: `#runningExchange` is set.
 */
export class Replica {
  readonly directory: string;
  readonly storeOptions: Partial<StoreOptions>;
  /** Null if the store was damaged at startup and has not been replaced yet. */
  #live: { readonly store: Store; readonly machine: StateMachine } | null = null;
  #unopened: UnopenedStore | null = null;
  #damage: StoreCorruptError | null = null;
  #runningExchange: Promise<void> | null = null;
  onHashCheck: (point: HashPoint) => void = () => undefined;
  onDamage: (damage: StoreCorruptError) => void = () => undefined;
  hasSpareSpace: () => boolean = () => false;

  readonly #logFormat: number;

  private constructor(directory: string, storeOptions: Partial<StoreOptions>, logFormat: number) {
    this.directory = directory;
    this.#logFormat = logFormat;
    this.storeOptions = storeOptions;
  }

  /**
   * Opens the store at its last checkpoint (S3), or finishes installing the snapshot that the log's base refers to. A
   * new store gets its initial catalog.
   * @param logBase the position after which the group's log starts, or null if there is no log yet.
   * @param logFormat the newest log format that this node supports.
   * @throws {NewerFormatError} if a newer version wrote the store.
   */
  static async open(
    directory: string,
    storeOptions: Partial<StoreOptions>,
    logBase: LogBegin | null,
    logFormat: number,
  ): Promise<Replica> {
    await settleSnapshot(directory, logBase);
    const replica = new Replica(directory, storeOptions, logFormat);
    await replica.#openStore(bootstrapCatalog);
    return replica;
  }

  /** Creates a replica that has no store until `exchange` installs one (S12). */
  static unopened(
    directory: string,
    storeOptions: Partial<StoreOptions>,
    unopenedStore: UnopenedStore,
    logFormat: number,
  ): Replica {
    const replica = new Replica(directory, storeOptions, logFormat);
    replica.#unopened = unopenedStore;
    replica.#damage = unopenedStore.damage;
    return replica;
  }

  /** The current store, or null while it is damaged or being replaced. */
  get store(): Store | null {
    return this.#runningExchange === null && this.#damage === null ? (this.#live?.store ?? null) : null;
  }

  /** Must not be used while `damage` is set. */
  get machine(): StateMachine {
    invariant(this.#live !== null, "a store that was not opened has no state machine (S12)");
    return this.#live.machine;
  }

  /** The last applied users, even while the store is damaged or being replaced. Null if no store was ever opened. */
  get users(): StateMachine["users"] | null {
    return this.#live?.machine.users ?? null;
  }

  get damage(): StoreCorruptError | null {
    return this.#damage;
  }

  /** The number in the name of the store's directory, or 0 if it is unknown. */
  get generation(): number {
    return this.#unopened?.generation ?? this.#live?.store.checkpointed?.generation ?? 0;
  }

  get appliedIndex(): LogIndex {
    return logIndex(this.#unopened?.appliedIndex ?? this.#live?.store.applied.index ?? 0);
  }

  async checkpoint(whenDurable: WhenDurable): Promise<LogIndex> {
    await this.#runningExchange;
    return logIndex((await this.#intactStore().checkpoint(whenDurable)).index);
  }

  async openSnapshot(withStamps = true): Promise<SnapshotReader> {
    await this.#runningExchange;
    return this.#intactStore().openSnapshot({ withStamps });
  }

  async openCopy(whenDurable: WhenDurable): Promise<CopyReader> {
    await this.#runningExchange;
    return this.#intactStore().openCopy(whenDurable);
  }

  /** Marks the store as failed, when code outside the store has detected the damage. */
  damaged(damage: StoreCorruptError): void {
    this.#damage ??= damage;
    this.#live?.store.fail(damage);
  }

  /**
   * Deletes the files of a store that is durably marked as damaged, once `whenUnused` has resolved. The checkpoint file
   * stays, so the store's generation remains known.
   */
  async discard(whenUnused: Promise<void>): Promise<void> {
    const path = join(this.directory, `store-${this.generation}`);
    const store = this.#live?.store;
    await whenUnused;
    await store?.close();
    await rm(path, { recursive: true, force: true });
  }

  /**
   * Closes the store and opens the received snapshot in its place. Nothing may be applied meanwhile. The exchange cannot
   * be rolled back, so a snapshot that was damaged after it had been received leaves `damage` set (S12). Any other
   * failure is fatal, and the next start then completes the exchange.
   */
  async exchange(index: LogIndex): Promise<void> {
    this.#runningExchange = this.#exchange(index);
    await this.#runningExchange;
    this.#runningExchange = null;
  }

  async #exchange(appliedIndex: LogIndex): Promise<void> {
    await this.#live?.store.close();
    try {
      await installSnapshot(this.directory).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== "ENOENT") throw error;
        throw new StoreCorruptError(error.path ?? this.directory, "the received snapshot", "none");
      });
      // On a full disk this waits for the damaged store's removal, which frees space for the entries to come (W12).
      const needsSpace = this.#damage !== null && !this.hasSpareSpace();
      const store = await this.#openStore(({ oldRemoved }) => (needsSpace ? oldRemoved : null));
      this.#damage = store.damage;
    } catch (error) {
      const damage = levelFailure(this.directory, error);
      if (!(damage instanceof StoreCorruptError)) throw error;
      const generation = (await peekCheckpoint(this.directory).catch(unlessDamage))?.generation ?? 0;
      this.#unopened = { damage, generation, appliedIndex };
      this.#damage = damage;
    }
  }

  #intactStore(): Store {
    if (this.#damage !== null) throw this.#damage;
    invariant(this.#live !== null, "only a damaged store is not opened");
    return this.#live.store;
  }

  /** Opens the store, and makes it the live one after `prepare`. If that fails, the store is closed again. */
  async #openStore(prepare: (store: Store) => Promise<unknown> | null): Promise<Store> {
    const onDamage = (damage: StoreCorruptError): void => {
      this.#damage ??= damage;
      this.onDamage(damage);
    };
    const store = await Store.open(this.directory, { ...this.storeOptions, onDamage });
    try {
      await prepare(store);
      const machine = new StateMachine(store, { logFormat: this.#logFormat });
      machine.onHashCheck = (point) => this.onHashCheck(point);
      this.#live = { store, machine };
    } catch (error) {
      await store.close();
      throw error;
    }
    this.#unopened = null;
    return store;
  }

  /** Closes the store. With `checkpoint` it takes a checkpoint first, unless the store has failed or is damaged. */
  async close(options: { readonly checkpoint: WhenDurable | null }): Promise<void> {
    await this.#runningExchange?.catch(() => undefined);
    await this.#live?.store.close(options);
  }
}

/** Turns a store's damage into null, and rethrows any other error. */
export function unlessDamage(error: unknown): null {
  if (error instanceof StoreCorruptError) return null;
  throw error;
}

import { StateMachine, bootstrapCatalog } from "@raftkv/fsm";
import { Store, installSnapshot, settleSnapshot } from "@raftkv/store";
import type { HashPoint } from "@raftkv/fsm";
import type { LogBegin, SnapshotReader, StoreCorruptError, StoreOptions, WhenDurable } from "@raftkv/store";
import { invariant, logIndex } from "raft-ts";
import type { LogIndex } from "raft-ts";

/** What is known of a store that is not opened because it is damaged. */
export interface UnopenedStore {
  readonly damage: StoreCorruptError;
  /** 0 if its checkpoint cannot be read. */
  readonly generation: number;
  readonly appliedIndex: number;
}

/** The data of one group on this node: the store that is live and its state machine, and what takes their place (S10). */
export class Replica {
  readonly directory: string;
  readonly storeOptions: Partial<StoreOptions>;
  /** Null while the store that was damaged at the start is not replaced. */
  #live: { readonly store: Store; readonly machine: StateMachine } | null = null;
  #unopened: UnopenedStore | null = null;
  #damage: StoreCorruptError | null = null;
  /** While the store is being exchanged. */
  #exchanging: Promise<void> | null = null;
  /** See `StateMachine.onHashCheck`; of whichever is live. */
  onHashCheck: (point: HashPoint) => void = () => undefined;
  /** See `StoreOptions.onDamage`; of whichever is live. */
  onDamage: (damage: StoreCorruptError) => void = () => undefined;

  readonly #logFormat: number;

  private constructor(directory: string, storeOptions: Partial<StoreOptions>, logFormat: number) {
    this.directory = directory;
    this.#logFormat = logFormat;
    this.storeOptions = storeOptions;
  }

  /**
   * Opens the store at its last checkpoint (S3), or at the snapshot that the log says was being installed. A new store gets
   * its first catalog.
   * @param logBase what the group's log begins behind; null when there is none yet.
   * @param logFormat the newest format of the log that is understood.
   * @throws {NewerFormatError} a newer version wrote what it holds.
   */
  static async open(
    directory: string,
    storeOptions: Partial<StoreOptions>,
    logBase: LogBegin | null,
    logFormat: number,
  ): Promise<Replica> {
    await settleSnapshot(directory, logBase);
    const replica = new Replica(directory, storeOptions, logFormat);
    const store = await replica.#openStore();
    try {
      await bootstrapCatalog(store);
      replica.#makeLive(store);
      return replica;
    } catch (error) {
      await store.close();
      throw error;
    }
  }

  /** A replica that has no store until `exchange` gives it one (S12). */
  static unopened(
    directory: string,
    storeOptions: Partial<StoreOptions>,
    known: UnopenedStore,
    logFormat: number,
  ): Replica {
    const replica = new Replica(directory, storeOptions, logFormat);
    replica.#unopened = known;
    replica.#damage = known.damage;
    return replica;
  }

  /** The store that serves; null for the moment of an exchange, and while it is damaged. */
  get store(): Store | null {
    return this.#exchanging === null && this.#damage === null ? (this.#live?.store ?? null) : null;
  }

  /** Not to be asked for while there is `damage`. */
  get machine(): StateMachine {
    invariant(this.#live !== null, "a store that was not opened has no state machine (S12)");
    return this.#live.machine;
  }

  /** The users as last applied, also while the store is damaged or exchanged; null if it was never opened. */
  get users(): StateMachine["users"] | null {
    return this.#live?.machine.users ?? null;
  }

  /** What is wrong with the store; null while nothing is known to be. */
  get damage(): StoreCorruptError | null {
    return this.#damage;
  }

  /** The number in the name of the store's directory; 0 if it is not known. */
  get generation(): number {
    return this.#live?.store.checkpointed?.generation ?? this.#unopened?.generation ?? 0;
  }

  get appliedIndex(): LogIndex {
    return logIndex(this.#live?.store.applied.index ?? this.#unopened?.appliedIndex ?? 0);
  }

  async checkpoint(whenDurable: WhenDurable): Promise<LogIndex> {
    await this.#exchanging;
    return logIndex((await this.#whole().checkpoint(whenDurable)).index);
  }

  async openSnapshot(): Promise<SnapshotReader> {
    await this.#exchanging;
    return this.#whole().openSnapshot();
  }

  /** Stops the store for damage that somebody else has found in it. */
  damaged(damage: StoreCorruptError): void {
    this.#damage ??= damage;
    this.#live?.store.fail(damage);
  }

  /**
   * Closes the store and opens the one that was received beside it. Nothing is applied meanwhile. It cannot be given up once it
   * was begun: a failure is the end of this server, and the next start completes it.
   */
  async exchange(): Promise<void> {
    this.#exchanging = this.#exchange();
    await this.#exchanging;
    this.#exchanging = null;
  }

  async #exchange(): Promise<void> {
    await this.#live?.store.close();
    await installSnapshot(this.directory);
    const store = await this.#openStore();
    this.#makeLive(store);
    this.#damage = store.damage;
  }

  #whole(): Store {
    if (this.#damage !== null) throw this.#damage;
    invariant(this.#live !== null, "only a damaged store is not opened");
    return this.#live.store;
  }

  #openStore(): Promise<Store> {
    const onDamage = (damage: StoreCorruptError): void => {
      this.#damage ??= damage;
      this.onDamage(damage);
    };
    return Store.open(this.directory, { ...this.storeOptions, onDamage });
  }

  #makeLive(store: Store): void {
    const machine = new StateMachine(store, { logFormat: this.#logFormat });
    machine.onHashCheck = (point) => this.onHashCheck(point);
    this.#live = { store, machine };
  }

  /** With `checkpoint` it makes one first, unless the store has failed or is damaged. */
  async close(options: { readonly checkpoint: WhenDurable | null }): Promise<void> {
    await this.#exchanging?.catch(() => undefined);
    await this.#live?.store.close(options);
  }
}

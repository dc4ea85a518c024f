// Healing replaces a damaged store with another member's snapshot, while the Raft core keeps voting and acknowledging
// entries (R26, S12). A node that starts with a damaged store begins in `fetching`.
//
//   state        what happens                          it ends when                                   next state
//   intact       the store serves                      `takes` gets damage, or on `giveUpStore`       fetching
//   fetching     a snapshot arrives beside the store   it is whole, and the log has reached it        installing
//                                                      the leader's own snapshot replaces the store   intact
//   installing   the snapshot replaces the store       the new store opens                            intact
//
// A cancelled install, or a snapshot that is damaged too, leads back to `fetching`. Damage is fatal after `healingsMax`
// healings, or if no other member has data. Nor does the node wait for ever beside a store that it can read again (S23).
import { simulator, tunable } from "@raftkv/base";
import { StoreCorruptError, StoreFailedError, hasPassed, isUnreadable, levelFailure } from "@raftkv/store";
import { logIndex } from "raft-ts";
import type { LogBase, LogIndex, Raft, RaftEvent, ServerId } from "raft-ts";
import { performance } from "@raftkv/base/timers";
import type { Logger } from "../../log-lines/logger.js";
import type { GroupSnapshots } from "../snapshot/group-snapshots.js";
import { HEALING_TERM } from "../snapshot/wire.js";
import type { TransferMessage } from "../snapshot/wire.js";
import type { Applies } from "../replica/applier.js";
import { dataMembers } from "../replica/hash-reports.js";
import type { Replica } from "../replica/replica.js";
import type { LogProposal } from "../writes/log-proposal.js";
import { removeDamageNote, saveDamageNote } from "./damage-note.js";
import { Sources } from "./sources.js";

const REMIND_MS = tunable(30_000, [1_000]);
const REREAD_MS = 10_000;
const NOTE_AGAIN_MS = 250;
/**
 * A store that is deleted to make room for a snapshot is treated as damaged (W15). Its `StoreCorruptError` has this
 * text in `expected`, which tells it apart from real damage.
 */
const OUTDATED = "room for a snapshot beside this outdated store";

export interface HealingOptions {
  readonly self: ServerId;
  readonly raft: Pick<Raft<LogProposal>, "configuration" | "status" | "mayRestoreStore">;
  readonly replica: Pick<
    Replica,
    "directory" | "generation" | "appliedIndex" | "damage" | "damaged" | "discard"
  > & { readonly store: object | null };
  readonly applier: Pick<Applies, "appliedIndex" | "suspend" | "resume">;
  readonly snapshots: Pick<
    GroupSnapshots,
    | "awaitsLeader"
    | "healingBase"
    | "incomingIndex"
    | "isWriting"
    | "ask"
    | "install"
    | "retry"
    | "storeDamaged"
  >;
  readonly idleMs: number;
  /** The most times that the store may be replaced while the process runs. Further damage is fatal. */
  readonly healingsMax: number;
  readonly logger: Logger;
  readonly step: (event: RaftEvent<LogProposal>) => void;
  readonly isStopped: () => boolean;
  /** Called when healing starts. The callee must fail requests and watches, since the store is unavailable. */
  readonly onBegun: () => void;
  /** Called when a snapshot up to `index` has been installed and can be read. */
  readonly onInstalled: (index: LogIndex) => void;
  readonly onFailed: (error: unknown) => void;
}

type State =
  | { readonly name: "intact" }
  | { readonly name: "fetching"; readonly damage: StoreCorruptError }
  | { readonly name: "installing"; readonly damage: StoreCorruptError; readonly index: LogIndex };
/** A full disk leaves `damaged.json` owed, and `tick` then tries again to write it. */
type Note = { readonly name: "settled" } | { readonly name: "owed"; readonly retryAtMs: number };

export class Healing {
  readonly #options: HealingOptions;
  readonly #sources: Sources;
  #state: State = { name: "intact" };
  #note: Note = { name: "settled" };
  /** The damage that the last healing repaired. Reads still running on the old store may report it again. */
  #healedDamage: StoreCorruptError | null = null;
  /** Resolves when the batch that was being applied has finished. */
  #suspended = Promise.resolve();
  #beganMs = 0;
  #remindedMs = 0;
  #rereadAtMs = 0;
  #healed = 0;

  constructor(options: HealingOptions) {
    this.#options = options;
    const { idleMs, raft, replica } = options;
    this.#sources = new Sources({
      members: () => this.#otherDataMembers(),
      leader: () => raft.status().leader,
      idleMs,
    });
    if (replica.damage !== null && raft.status().isStoreDamaged) this.#begin(replica.damage);
  }

  /** The reason why this node is not serving, or null if its store is intact. */
  get reason(): string | null {
    if (this.#state.name === "intact") return null;
    if (this.#state.damage.expected === OUTDATED)
      return "it has given up its outdated store, to make room for a snapshot";
    return `its store is damaged, and heals from a snapshot of another member: ${this.#state.damage.message}`;
  }

  get isUnderWay(): boolean {
    return this.#state.name !== "intact";
  }

  /** The index of the snapshot that is arriving or being installed, or null. */
  get snapshotIndex(): LogIndex | null {
    return this.#state.name === "installing" ? this.#state.index : this.#options.snapshots.incomingIndex;
  }

  /** The number of stores replaced since the node started. */
  get healed(): number {
    return this.#healed;
  }

  /** Starts healing if `error` is store damage. Returns false if the error cannot be healed, which is fatal. */
  takes(error: unknown): boolean {
    const { isStopped, onBegun, onFailed, replica, step } = this.#options;
    const damage = levelFailure(replica.directory, error);
    if (!(damage instanceof StoreCorruptError) || isStopped()) return false;
    if (this.isUnderWay || damage === this.#healedDamage) return true;
    if (this.#healed >= Math.max(1, this.#options.healingsMax) && isUnreadable(damage))
      onFailed(withoutCause(damage));
    if (this.#isAlone() || this.#healed >= this.#options.healingsMax) return false;
    try {
      this.#begin(damage);
    } catch (failure) {
      onFailed(failure);
      return true;
    }
    simulator?.mark("a running node finds its store damaged");
    step({ kind: "storeDamaged" });
    onBegun();
    return true;
  }

  /** Deletes an intact store to make room for the leader's snapshot, and then heals as if it were damaged (W15). */
  giveUpStore(): void {
    const { directory, generation, store } = this.#options.replica;
    const mayHeal = store !== null && this.#healed < this.#options.healingsMax && !this.#options.isStopped();
    const outdated = new StoreCorruptError(directory, OUTDATED, "none");
    if (mayHeal && saveDamageNote(directory, generation, outdated)) this.takes(outdated);
  }

  tick(nowMs: number): void {
    const { onFailed, replica, snapshots } = this.#options;
    // Check `replica.damage` too, because a newly opened store may find damage before its listener is attached.
    const damage = this.#state.name === "intact" ? replica.damage : this.#state.damage;
    if (damage === null || this.#state.name === "installing") return;
    if (!this.takes(damage) || this.#isAlone()) return onFailed(damage);
    try {
      if (this.#note.name === "owed" && nowMs >= this.#note.retryAtMs) this.#saveDamageNote(damage);
    } catch (failure) {
      return onFailed(failure);
    }
    this.#warnIfStillHealing(nowMs);
    if (this.snapshotIndex !== null) this.#rereadAtMs = nowMs + REREAD_MS;
    if (nowMs >= this.#rereadAtMs) void this.#stopIfPassed(damage);
    if (snapshots.awaitsLeader) return;
    const base = snapshots.healingBase;
    if (base === null || base.index < this.#leastIndex()) this.#requestSnapshot(nowMs);
    else if (this.#options.raft.mayRestoreStore(base.index)) this.#install(base).catch(onFailed);
  }

  message(from: ServerId, message: TransferMessage): void {
    if (message.term !== HEALING_TERM) return;
    if (message.kind === "declined") this.#sources.lost(from);
    else if (message.kind === "begin" || message.kind === "size" || message.kind === "chunk")
      this.#sources.heard(from, performance.now());
  }

  connectionLost(peer: ServerId): void {
    this.#sources.disconnected(peer, performance.now());
  }

  /**
   * Must be called when a snapshot at `index` has replaced the store. Ends the healing, if any, and returns true. If the
   * snapshot is damaged itself, healing goes on or begins, and the result is false.
   */
  replaced(index: LogIndex): boolean {
    const { onFailed, replica } = this.#options;
    const { damage } = replica;
    if (damage === null) {
      if (this.#state.name !== "intact") this.#end(this.#state.damage, index);
      return true;
    }
    if (this.isUnderWay) this.#startOver(damage);
    else if (!this.takes(damage)) onFailed(damage);
    return false;
  }

  /** Goes on healing after a snapshot that was damaged too. The attempt counts towards `healingsMax`. */
  #startOver(damage: StoreCorruptError): void {
    const { healingsMax, logger, onFailed } = this.#options;
    this.#healed += 1;
    if (this.#healed >= healingsMax) return onFailed(isUnreadable(damage) ? withoutCause(damage) : damage);
    logger.error({ code: damage.code }, `the received snapshot is damaged too: ${damage.message}`);
    this.#state = { name: "fetching", damage };
    this.#sources.reset();
    this.#saveDamageNote(damage);
  }

  #end(damage: StoreCorruptError, index: LogIndex): void {
    const { applier, logger, replica, step } = this.#options;
    removeDamageNote(replica.directory);
    this.#healedDamage = damage;
    if (damage.expected !== OUTDATED) this.#healed += 1;
    this.#state = { name: "intact" };
    step({ kind: "storeRestored", index });
    applier.resume(index);
    simulator?.mark("a store heals");
    const tookMs = Math.round(performance.now() - this.#beganMs);
    logger.info({ index, tookMs }, `the store is whole again at index ${index}, after ${tookMs} ms`);
  }

  #begin(damage: StoreCorruptError): void {
    const { applier, logger, replica, snapshots } = this.#options;
    this.#state = { name: "fetching", damage };
    this.#beganMs = performance.now();
    this.#remindedMs = this.#beganMs;
    this.#rereadAtMs = this.#beganMs + REREAD_MS;
    this.#suspended = applier.suspend();
    this.#sources.reset();
    replica.damaged(damage);
    snapshots.storeDamaged();
    if (damage.expected === OUTDATED) {
      logger.warn(`this node does not serve for now: ${this.reason}`);
      simulator?.mark("a full member gives up its outdated store");
      // This also runs after a restart, and then finishes a deletion that was interrupted.
      replica.discard(this.#suspended).then(() => snapshots.retry(), this.#options.onFailed);
      return;
    }
    logger.error({ code: damage.code }, `this node has stopped serving: ${this.reason}`);
    if (!this.#saveDamageNote(damage))
      logger.warn("the disk has no room for damaged.json or for a snapshot: free some space");
  }

  /**
   * Records the damage in `damaged.json`, so that it is known after a restart. A full disk is not fatal, because the
   * cluster may need this server's vote (R26). If the node restarts without the file, it finds the damage again, since
   * every read is verified (S11). An unreadable file is never recorded, because the next start may read it (S23).
   */
  #saveDamageNote(damage: StoreCorruptError): boolean {
    const { directory, generation } = this.#options.replica;
    const isSaved = isUnreadable(damage) || saveDamageNote(directory, generation, damage);
    this.#note = isSaved
      ? { name: "settled" }
      : { name: "owed", retryAtMs: performance.now() + NOTE_AGAIN_MS };
    return isSaved;
  }

  /** Stops the node if its store is readable again. It may be the last intact one, and only a start reopens it (S23). */
  async #stopIfPassed(damage: StoreCorruptError): Promise<void> {
    const { isStopped, onFailed } = this.#options;
    this.#rereadAtMs = Infinity;
    if ((await hasPassed(damage)) && this.isUnderWay && this.snapshotIndex === null && !isStopped())
      onFailed(new StoreFailedError(`${damage.file} is readable again, so start the node again`));
    this.#rereadAtMs = performance.now() + REREAD_MS;
  }

  /** Returns the lowest usable snapshot index. A lower one would undo visible writes, or leave a gap before the log. */
  #leastIndex(): LogIndex {
    const { applier, raft, replica } = this.#options;
    return logIndex(Math.max(raft.status().appliedIndex, applier.appliedIndex, replica.appliedIndex));
  }

  #otherDataMembers(): ServerId[] {
    const { raft, self } = this.#options;
    return dataMembers(raft.configuration).filter((member) => member !== self);
  }

  /** A server that has just joined has an empty configuration, and learns of the other members from the leader's log. */
  #isAlone(): boolean {
    return this.#options.raft.configuration.voters.length > 0 && this.#otherDataMembers().length === 0;
  }

  #requestSnapshot(nowMs: number): void {
    const { snapshots } = this.#options;
    // Do not switch to another sender while received chunks wait for the local disk. The delay is not the sender's
    // fault.
    if (snapshots.isWriting) return;
    const source = this.#sources.next(nowMs);
    if (source !== null) snapshots.ask(source, this.#leastIndex(), nowMs);
  }

  async #install(base: LogBase): Promise<void> {
    const { isStopped, onInstalled, snapshots } = this.#options;
    if (this.#state.name === "fetching")
      this.#state = { ...this.#state, name: "installing", index: base.index };
    const isInstalled = await snapshots.install(base, async () => {
      await this.#suspended;
      return !isStopped();
    });
    if (this.#state.name === "installing") this.#state = { ...this.#state, name: "fetching" };
    if (isInstalled && this.replaced(base.index)) onInstalled(base.index);
  }

  #warnIfStillHealing(nowMs: number): void {
    if (nowMs - this.#remindedMs < REMIND_MS) return;
    this.#remindedMs = nowMs;
    const index = this.#leastIndex();
    this.#options.logger.warn(
      { index },
      `the store has not healed yet: healing needs disk space for a second copy, and a member of this version with an intact store at index ${index} or later`,
    );
  }
}

/** Returns the error without its cause. An EIO would ask for a restart, which resets a dying disk's count of healings. */
function withoutCause({ expected, file, found }: StoreCorruptError): StoreCorruptError {
  return new StoreCorruptError(file, expected, found);
}

import { existsSync } from "node:fs";
import { delay, nextTurn, performance } from "@raftkv/protocol/timers";
import type { Store } from "@raftkv/store";
import { databasePath, unverifiedPath } from "@raftkv/store/internal";
import type { ServerId } from "raft-ts";
import type { Logger } from "../../log-lines/logger.js";
import type { Replica } from "../replica/replica.js";
import { isStoreGone } from "../upkeep/store-gone.js";
import { HEALING_TERM } from "./wire.js";
import type { SendMessage } from "./wire.js";

/** A report may be lost, so it is repeated until the store has healed, and each member was reachable for several. */
const REPORT_EVERY_MS = 500;
const REPORTS_MIN = 6;
/** A verification waits at most this long for the member to catch up, and this long after it has failed to run. */
const WAIT_MS = 60_000;

export interface CopyCheckOptions {
  readonly replica: Pick<Replica, "directory" | "generation" | "store" | "damage">;
  readonly mayHeal: () => boolean;
  readonly reaches: (member: ServerId) => boolean;
  readonly isBehind: () => boolean;
  readonly isQuiet: () => boolean;
  /** Returns the other members with data. */
  readonly others: () => readonly ServerId[];
  readonly send: SendMessage;
  readonly logger: Logger;
}

/**
 * Keeps damage from spreading with the store's files (S22). A member that has received files verifies them in the
 * background. If they are damaged, it heals like any member (S12), and tells all others to verify their own stores,
 * because after a restart it no longer knows who sent the files.
 */
export class CopyCheck {
  readonly #options: CopyCheckOptions;
  /** The generation of the damaged copy that each member has last reported. */
  readonly #reports = new Map<ServerId, number>();
  /** Is Infinity during a verification, so that no other begins. */
  #verifyAtMs = 0;
  /** When the store was first seen to await its verification, or null. */
  #waitingSinceMs: number | null = null;
  #reportAtMs = 0;
  /** The generation of this member's damaged copy, and how many more reports of it each member is to get. */
  #damagedGeneration = 0;
  readonly #reportsLeft = new Map<ServerId, number>();

  constructor(options: CopyCheckOptions) {
    this.#options = options;
  }

  tick(nowMs: number): void {
    const { isBehind, replica } = this.#options;
    const { store } = replica;
    if (nowMs >= this.#reportAtMs) this.#report(nowMs);
    this.#waitingSinceMs = store?.isVerified === false ? (this.#waitingSinceMs ?? nowMs) : null;
    if (store === null || this.#waitingSinceMs === null || nowMs < this.#verifyAtMs) return;
    // Catching up comes first, because the cluster may need this member's vote.
    if (!isBehind() || nowMs - this.#waitingSinceMs >= WAIT_MS) void this.#verify(store);
  }

  /** Notes that another member's copy is damaged. */
  reported(from: ServerId, generation: number): void {
    const { store } = this.#options.replica;
    if (store === null || this.#reports.get(from) === generation) return;
    this.#reports.set(from, generation);
    store.doubt();
  }

  #report(nowMs: number): void {
    const { others, reaches, replica, send } = this.#options;
    const { damage, directory, generation } = replica;
    if (damage === null && this.#reportsLeft.size === 0) return;
    this.#reportAtMs = nowMs + REPORT_EVERY_MS;
    if (damage !== null && existsSync(unverifiedPath(databasePath(directory, generation)))) {
      this.#damagedGeneration = generation;
      for (const member of others()) this.#reportsLeft.set(member, REPORTS_MIN);
    }
    for (const [member, left] of this.#reportsLeft) {
      send(member, { kind: "copyDamaged", term: HEALING_TERM, generation: this.#damagedGeneration });
      if (left === 0 || !others().includes(member)) this.#reportsLeft.delete(member);
      else this.#reportsLeft.set(member, reaches(member) ? left - 1 : REPORTS_MIN);
    }
  }

  async #verify(store: Store): Promise<void> {
    const { isQuiet, logger, mayHeal, replica } = this.#options;
    const beganMs = performance.now();
    let stepBeganMs = beganMs;
    // While clients are active, the verification rests for as long as it works.
    const rest = async (): Promise<void> => {
      await (isQuiet() ? nextTurn() : delay(performance.now() - stepBeganMs, { ref: false }));
      stepBeganMs = performance.now();
    };
    this.#verifyAtMs = Infinity;
    try {
      // Damage ends a node that cannot heal. It must then be able to start again, and serve what is intact (S12).
      if (!mayHeal()) await store.unmark();
      await store.verifyFiles(rest);
      const tookMs = Math.round(performance.now() - beganMs);
      logger.info({ tookMs }, `verified the store's files, took ${tookMs} ms`);
    } catch (error) {
      if (!isStoreGone(error) && replica.store === store) {
        logger.warn(`the store's files are not verified yet: ${(error as Error).message}`);
        this.#verifyAtMs = performance.now() + WAIT_MS;
        return;
      }
    }
    this.#verifyAtMs = 0;
  }
}

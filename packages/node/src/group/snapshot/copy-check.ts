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

/** The report of a damaged copy is repeated until the store has healed, because a message may be lost. */
const REPORT_EVERY_MS = 500;
const RETRY_MS = 60_000;

export interface CopyCheckOptions {
  readonly replica: Pick<Replica, "directory" | "generation" | "store" | "damage">;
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
  #reportAtMs = 0;

  constructor(options: CopyCheckOptions) {
    this.#options = options;
  }

  tick(nowMs: number): void {
    const { isBehind, replica } = this.#options;
    if (replica.damage !== null) return this.#report(nowMs);
    // Catching up comes first, because the cluster may need this member's vote.
    if (replica.store?.isVerified === false && nowMs >= this.#verifyAtMs && !isBehind())
      void this.#verify(replica.store);
  }

  /** Notes that another member's copy is damaged. */
  reported(from: ServerId, generation: number): void {
    const { store } = this.#options.replica;
    if (store === null || this.#reports.get(from) === generation) return;
    this.#reports.set(from, generation);
    store.isVerified = false;
  }

  #report(nowMs: number): void {
    const { others, replica, send } = this.#options;
    if (nowMs < this.#reportAtMs) return;
    this.#reportAtMs = nowMs + REPORT_EVERY_MS;
    const { directory, generation } = replica;
    if (!existsSync(unverifiedPath(databasePath(directory, generation)))) return;
    for (const member of others()) send(member, { kind: "copyDamaged", term: HEALING_TERM, generation });
  }

  async #verify(store: Store): Promise<void> {
    const { isQuiet, logger, replica } = this.#options;
    const beganMs = performance.now();
    let stepBeganMs = beganMs;
    // While clients are active, the verification rests for as long as it works.
    const rest = async (): Promise<void> => {
      await (isQuiet() ? nextTurn() : delay(performance.now() - stepBeganMs, { ref: false }));
      stepBeganMs = performance.now();
    };
    this.#verifyAtMs = Infinity;
    try {
      await store.verifyFiles(rest);
      const tookMs = Math.round(performance.now() - beganMs);
      logger.info({ tookMs }, `verified the store's files, took ${tookMs} ms`);
    } catch (error) {
      if (!isStoreGone(error) && replica.store === store) {
        logger.warn(`the store's files are not verified yet: ${(error as Error).message}`);
        this.#verifyAtMs = performance.now() + RETRY_MS;
        return;
      }
    }
    this.#verifyAtMs = 0;
  }
}

// A quiet period has no faults, so that leases can expire. Otherwise each new leader would renew them, and the
// program would wait for ever for a lock whose holder has died.
import type { Client } from "@raftkv/client";
import { RECOVERY_MS } from "../cluster/scratch-cluster.js";
import type { Stage } from "./stage.js";

/** A quiet period outlasts a default lease of 10 s. */
const QUIET_MS = 15_000;
/** The last quiet period waits for an old lease only if that ends within this time. */
const LEASE_WAIT_MS = 120_000;
/** The last quiet period is this many times as long as the old lease, so that the service can then work off its backlog. */
const LEASE_FACTOR = 1.5;
/** The load of --load goes on for this long in the last quiet period, since some bugs show only in later requests. */
const LOAD_MS = 5_000;

export class QuietPeriods {
  readonly #stage: Stage;
  readonly #connection: Client;
  /** These leases existed when a run of the service ended, so they may hold the locks of a dead process. */
  readonly #oldLeases = new Set<number>();

  constructor(stage: Stage, connection: Client) {
    this.#stage = stage;
    this.#connection = connection;
  }

  /** Notes the present leases as old. It is called whenever a run of the service has crashed or exited. */
  async noteOldLeases(): Promise<void> {
    for (const { lease } of await this.#leases()) this.#oldLeases.add(lease);
  }

  async wait(ms = QUIET_MS): Promise<void> {
    const { faultsOver, mark, rest } = this.#stage;
    if (!faultsOver.aborted) mark(`a quiet period of ${ms / 1_000} s began`);
    await rest(ms);
  }

  /** Lets the service finish what the faults have interrupted. It may first have to wait for an old lease to end. */
  async waitAtEnd(stopLoad: () => Promise<void> | undefined): Promise<void> {
    const awaited = (await this.#leases()).filter(
      ({ lease, remainingMs }) => this.#oldLeases.has(lease) && remainingMs <= LEASE_WAIT_MS,
    );
    const ms = awaited.reduce(
      (most, { remainingMs }) => Math.max(most, remainingMs * LEASE_FACTOR),
      QUIET_MS,
    );
    await Promise.all([this.wait(Math.ceil(ms / 1_000) * 1_000), this.#stage.rest(LOAD_MS).then(stopLoad)]);
  }

  /** Lists the leases, or none after an error. Our own client reports a broken cluster. */
  async #leases(): Promise<readonly { lease: number; remainingMs: number }[]> {
    return this.#connection.leases({ timeoutMs: RECOVERY_MS }).catch(() => []);
  }
}

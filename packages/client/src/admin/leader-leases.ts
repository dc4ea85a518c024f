import { LEASE_MARGIN_PERCENT, LEASE_MARGIN_PERCENT_MAX } from "@raftkv/protocol";
import type { LeaderLeases as LeaderLeasesStatus } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import type { Call } from "../calls/call.js";
import { LeaderLeasesSetCall, LeaderLeasesShowCall } from "../calls/member-calls.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import { REQUEST_NAMES } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";

export { LEASE_MARGIN_PERCENT, LEASE_MARGIN_PERCENT_MAX } from "@raftkv/protocol";
export type { LeaderLeaseSettings, LeaderLeases as LeaderLeasesStatus } from "@raftkv/protocol";

/** The options of `leaderLeases.on`. */
export interface LeaderLeasesOnOptions extends RequestOptions {
  /** The allowance for clock drift, as a percentage of the election timeout, from 1 to 90. Defaults to 20. */
  readonly marginPercent?: number | undefined;
}

const ON_OPTIONS = new OptionNames<LeaderLeasesOnOptions>({ ...REQUEST_NAMES, marginPercent: true });
const OTHER_OPTIONS = new OptionNames<RequestOptions>(REQUEST_NAMES, { ignores: ON_OPTIONS.names });

/**
 * Controls leader leases, which let the leader serve linearizable reads without contacting a majority each time. The
 * setting is cluster-wide and off by default. Every method is safe to retry after an unknown outcome.
 */
export class LeaderLeases {
  readonly #submit: (call: Call, options: RequestOptions) => Promise<unknown>;

  /** @internal Use `client.leaderLeases`. */
  constructor(submit: (call: Call, options: RequestOptions) => Promise<unknown>) {
    this.#submit = submit;
  }

  /** Returns the leader's current lease settings. Fails like `get`. */
  async show(options: RequestOptions = NO_OPTIONS): Promise<LeaderLeasesStatus> {
    OTHER_OPTIONS.check("leaderLeases.show", options);
    return this.#submit(new LeaderLeasesShowCall(), options) as Promise<LeaderLeasesStatus>;
  }

  /**
   * Turns leases on, based on the current leader's election timeout. Resolves once a majority has logged the change.
   * @throws {RaftKvError} LEASES_REFUSED, INVALID_ARGUMENT, and the errors of `put`.
   */
  async on(options: LeaderLeasesOnOptions = NO_OPTIONS): Promise<LeaderLeasesStatus> {
    ON_OPTIONS.check("leaderLeases.on", options);
    const margin = options.marginPercent ?? LEASE_MARGIN_PERCENT;
    if (!Number.isInteger(margin) || margin < 1 || margin > LEASE_MARGIN_PERCENT_MAX) {
      const message = `marginPercent is ${String(margin)}: 1 to ${LEASE_MARGIN_PERCENT_MAX} are allowed`;
      throw invalid(message);
    }
    return this.#submit(new LeaderLeasesSetCall(margin), options) as Promise<LeaderLeasesStatus>;
  }

  /** Turns leases off. Fails like `put`. */
  async off(options: RequestOptions = NO_OPTIONS): Promise<LeaderLeasesStatus> {
    OTHER_OPTIONS.check("leaderLeases.off", options);
    return this.#submit(new LeaderLeasesSetCall(null), options) as Promise<LeaderLeasesStatus>;
  }
}

import type { LeaderLeases } from "@raftkv/protocol";
import type { LeaseSettings, RaftStatus } from "raft-ts";
import type { RequestRefusal } from "../../base/refusals.js";
import { unavailable } from "../../base/refusals.js";

/** An operator's request to configure leader leases. A null `lease` disables them. */
export interface LeasesChange {
  readonly kind: "leases";
  readonly lease: LeaseSettings | null;
}

/** Leader leases need followers that refuse to vote while a lease runs. This is the first log format to ensure that. */
const LEASES_FORMAT = 3;

/** The current log format, and the newest that every member supports. Each is null while it is unknown. */
export interface KnownFormats {
  readonly inForce: number | null;
  readonly ofAll: number | null;
}

/** Returns why leases cannot be enabled yet, or null. An older member could vote during the leader's lease (R8). */
export function leasesRefusal({ inForce, ofAll }: KnownFormats): RequestRefusal | null {
  if (inForce !== null && inForce >= LEASES_FORMAT) return null;
  if (ofAll !== null && ofAll < LEASES_FORMAT) {
    const message = `leases need members that understand format ${LEASES_FORMAT} of the log, and one understands formats up to ${ofAll}: upgrade it first`;
    return { code: "LEASES_REFUSED", message };
  }
  return unavailable(
    `leases need format ${LEASES_FORMAT} of the log, which takes effect once every member is reachable and understands it`,
  );
}

export function isSameLease(a: LeaseSettings | null, b: LeaseSettings | null): boolean {
  return a?.electionTimeoutMicros === b?.electionTimeoutMicros && a?.marginPercent === b?.marginPercent;
}

/** Returns the lease settings and the remaining lease time, which is 0 except on the leader. */
export function leasesOf(status: RaftStatus, nowMicros: number): LeaderLeases {
  const lease = status.configuration.lease ?? null;
  const { leaseEndMicros } = status;
  return {
    settings:
      lease === null
        ? null
        : {
            electionTimeoutMs: Math.round(lease.electionTimeoutMicros / 1000),
            marginPercent: lease.marginPercent,
          },
    remainingMs: leaseEndMicros === null ? 0 : Math.max(0, Math.floor((leaseEndMicros - nowMicros) / 1000)),
  };
}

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

/** Returns why leases cannot be enabled yet, or null (R8). `inForce` is the log format, or null while it is unknown. */
export function leasesRefusal(inForce: number | null): RequestRefusal | null {
  if (inForce !== null && inForce >= LEASES_FORMAT) return null;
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

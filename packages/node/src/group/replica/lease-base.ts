// The lease base is the number from which a cluster counts its lease ids. A cluster that continues another one's data,
// as after a restore, needs a new base. Otherwise the old cluster's clients could renew or revoke new leases (F12).
import { NO_SESSION, encodeInto, encodedSize, formatOf } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { encodeFrame } from "raft-ts";
import type { Frame, GroupId, LogIndex, Term } from "raft-ts";

/** A cluster that started empty counts its lease ids from 0, and stays far below this. */
const BASE_MIN = 2 ** 44;
/**
 * The number of hex digits taken from the cluster id. These 48 random bits leave more than 2 ** 49 ids between the base
 * and the lease numbers that have other meanings.
 */
const BASE_DIGITS = 12;

export const LEASE_BASE_FORMAT = formatOf({ kind: "settingsChange", settings: { leaseBase: BASE_MIN } });

/**
 * Returns the entry that sets the lease base (F12). The old cluster may have granted any number of leases since the
 * backup, and one backup may be restored twice, so the base is derived from the new cluster's id.
 */
export function leaseBaseEntry(
  clusterId: string,
  place: { readonly group: GroupId; readonly term: Term; readonly index: LogIndex },
  formatMin = 0,
): Frame {
  const leaseBase = BASE_MIN + Number.parseInt(clusterId.slice(0, BASE_DIGITS), 16);
  const command: Command = {
    kind: "settingsChange",
    settings: { logFormat: Math.max(LEASE_BASE_FORMAT, formatMin), leaseBase },
  };
  const body = Buffer.alloc(encodedSize(command, NO_SESSION));
  encodeInto(command, NO_SESSION, 0, body, 0);
  return encodeFrame({ ...place, kind: "command" }, body);
}

import { NO_SESSION, encodeInto, encodedSize, formatOf } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { encodeFrame } from "raft-ts";
import type { Frame, GroupId, LogIndex, Term } from "raft-ts";

/** Original clusters number their leases from 0, and stay far below this. */
const BASE_MIN = 2 ** 44;
/** The base has 48 random bits, which leaves more than 2 ** 49 numbers below those that have other meanings. */
const BASE_DIGITS = 12;

export const LEASE_BASE_FORMAT = formatOf({ kind: "settingsChange", settings: { leaseBase: BASE_MIN } });

/**
 * Returns the entry with which a cluster begins that continues another one's data (F12). The other cluster may have
 * granted any number of leases since, and the same backup may be restored twice, so the base is drawn from the new id.
 */
export function leaseBaseEntry(
  clusterId: string,
  place: { readonly group: GroupId; readonly term: Term; readonly index: LogIndex },
): Frame {
  const leaseBase = BASE_MIN + Number.parseInt(clusterId.slice(0, BASE_DIGITS), 16);
  const command: Command = { kind: "settingsChange", settings: { logFormat: LEASE_BASE_FORMAT, leaseBase } };
  const body = Buffer.alloc(encodedSize(command, NO_SESSION));
  encodeInto(command, NO_SESSION, 0, body, 0);
  return encodeFrame({ ...place, kind: "command" }, body);
}

// A *clone* runs from a copy of a member's disk, and so has that member's server id. Every start of a node draws a *run
// id*, which tells the two apart even if their settings are equal (R41).
import { randomBytes } from "node:crypto";
import type { PeerIdentity } from "@raftkv/protocol";
import type { PeerRefusal } from "./formation/peer-refusals.js";
import type { MemberLane } from "./member-lane.js";

/** Pings are told apart by their lengths, and no report is as long as a run id's 24 hex digits. */
const RUN_ID_BYTES = 12;
/** A clone that keeps restarting must not fill the memory. */
const REMEMBERED_MAX = 64;

const HAS_ANSWERED = "has answered at its recorded address";
/** Only a proven clone is told this. */
export const IS_COPY = "so this one runs from a copy";

/** Returns whether the member has taken this node for a clone, as it does for a moment after a power loss here. */
export const isTakenForClone = ({ lastError }: MemberLane): boolean =>
  lastError?.includes(HAS_ANSWERED) === true;

/** Versions before 0.10.0 send no run id, so only their advertised addresses can differ. */
export function isOtherRun(one: PeerIdentity, other: PeerIdentity): boolean {
  const isSameServer = one.serverId === other.serverId && one.clusterId === other.clusterId;
  return isSameServer && (one.runId !== other.runId || one.advertisePeer !== other.advertisePeer);
}

export class Clones {
  readonly ownRunId = randomBytes(RUN_ID_BYTES).toString("hex");
  /** These runs have lived at the same time as their member, so they stay refused while it is down. */
  #proven: readonly string[] = [];

  /** Returns the reason to refuse a peer that was not reached at the recorded address of the member behind `control`. */
  check(peer: PeerIdentity, control: MemberLane): PeerRefusal | null {
    const { resident } = control;
    const { name, runId } = peer;
    const isProven = this.#proven.includes(runId ?? "");
    if (resident === null ? !isProven : !isOtherRun(peer, resident)) return null;
    // If the member has only lost its power and restarted, this ping ends the dead connection. Otherwise it is echoed.
    if (resident !== null && runId?.length === this.ownRunId.length) control.ping(Buffer.from(runId));
    // No version fails its liveness probe for this code.
    const verdict =
      isProven && resident !== null ? `, ${IS_COPY}: stop it, or stop the other and restart this one` : "";
    return { code: "WRONG_NODE", message: `another ${name} ${HAS_ANSWERED}${verdict}` };
  }

  /** A member echoes a run id in a ping of its own, behind its own run id, because a proxy may answer with a pong. */
  pinged(ping: Buffer, control: MemberLane | undefined): void {
    const { length } = this.ownRunId;
    if (ping.length === length) control?.ping(Buffer.concat([Buffer.from(this.ownRunId), ping]));
    if (ping.length === 2 * length)
      this.#proven = [...this.#proven.slice(1 - REMEMBERED_MAX), ping.toString("latin1", length)];
  }

  /** A run that answers at the recorded address is the member, whatever it was before. */
  acquit({ runId }: PeerIdentity): void {
    this.#proven = this.#proven.filter((other) => other !== runId);
  }
}

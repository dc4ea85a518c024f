import type { PeerIdentity, PeerRefusalCode } from "@raftkv/protocol/peer";
import { performance } from "@raftkv/base/timers";
import type { NodeRecord } from "../../data-dir/records/node-record.js";
import type { Reason as PeersReason } from "../reason.js";
import type { Wait } from "./wait.js";

/** A refused connection is dialled again within 1.5 s, so a refusal that has not been repeated by then is over. */
const FRESH_MS = 3_000;
/** A node with --auto counts as waiting for this long, because elections and new rounds of forming refuse it briefly. */
const GRACE_MS = 5_000;
/** The key for this node's own refusal of a cluster's member. No member has an empty name. */
const ITSELF = "";

/** This node's reason to reject a peer. */
export interface PeerRefusal {
  readonly code: PeerRefusalCode;
  readonly message: string;
}

type Reason = Pick<PeersReason, "code" | "message"> & Partial<Pick<PeersReason, "cause">>;

export interface Refused extends Pick<Reason, "code" | "message"> {
  /** Whether the cluster is expected to accept this node without anybody's help. */
  readonly isWaiting: boolean;
}

/**
 * Remembers the other members' recent refusals of this node, so that its health probes can report them. A node is
 * *empty* while its `clusterId` is null. An empty node's own refusal of a cluster's member keeps it out just as well,
 * so that is stored too, under `ITSELF`.
 *
 * Two codes concern an empty node that answers in the place of a member that lost its data (R30). REPLACING means that
 * the leader is going to give it that place, and NOT_REPLACED means that something prevents that.
 */
export class PeerRefusals {
  readonly #isAuto: boolean;
  readonly #refusals = new Map<string, Reason & { readonly atMs: number }>();
  /** The members that had no cluster at their last handshake. */
  readonly #emptyMembers = new Set<string>();
  /** The grace period starts at the first of a series of refusals, and again at each credible REPLACING. */
  #graceUntilMs = 0;
  /** When this node last welcomed a member of a cluster, or -Infinity if it never has. */
  #welcomedAtMs = -Infinity;

  constructor(isAuto: boolean) {
    this.#isAuto = isAuto;
  }

  met({ clusterId, name }: PeerIdentity): void {
    if (clusterId === null) this.#emptyMembers.add(name);
    else this.#emptyMembers.delete(name);
  }

  refusedBy(name: string, { cause = null, code, message }: Reason): void {
    const atMs = performance.now();
    const willBeAdmitted = code === "REPLACING" && !this.#refusesEveryCluster();
    if (willBeAdmitted || this.#freshRefusals().length === 0) this.#graceUntilMs = atMs + GRACE_MS;
    this.#refusals.set(name, { cause, code, message, atMs });
  }

  /** Notes that this node, which has no cluster yet, has itself refused a member of a cluster. */
  refusedCluster(refusal: Reason): void {
    this.refusedBy(ITSELF, refusal);
  }

  /** Notes that this node, which has no cluster yet, has answered a member of a cluster that it would join. */
  welcomedCluster(): void {
    this.#welcomedAtMs = performance.now();
  }

  clear(): void {
    this.#refusals.clear();
  }

  /** Returns the refusal that keeps this node out of its cluster, or null. */
  of(record: NodeRecord, wait: Wait): Refused | null {
    // A wiped peer has no say in who is a member, however many of them there are.
    if (record.clusterId !== null) for (const name of this.#emptyMembers) this.#refusals.delete(name);
    // Neither has a node in the place of a member that is yet to join, such as a lost one after a recovery (R38).
    for (const { name, serverId } of record.members)
      if (record.clusterId !== null && serverId === null) this.#refusals.delete(name);
    const refusals = this.#freshRefusals().filter(({ code }) => this.#showsExclusion(code, record));
    // A member stays in its cluster even if a minority of the others has been wiped or misconfigured.
    if (record.clusterId !== null && refusals.length * 2 <= record.members.length) return null;
    const refusal = this.#mostTelling(refusals);
    if (refusal === undefined) return null;
    // Founders refuse each other for as long as a restore takes, and a liveness probe must not make it start over (B11).
    const awaitsBackup = wait.kind === "backup" || refusal.cause === "backupHold";
    const isWaiting = awaitsBackup || (this.#isAuto && performance.now() < this.#graceUntilMs);
    return { code: refusal.code, message: refusal.message, isWaiting };
  }

  /** The cluster's own verdict says more than the refusal of another empty node. */
  #mostTelling(refusals: readonly Reason[]): Reason | undefined {
    return (
      refusals.find(({ code }) => code === "REPLACING") ??
      refusals.find((reason) => reason === this.#refusals.get(ITSELF)) ??
      refusals.find(({ code }) => code === "NOT_REPLACED" || code === "WRONG_KIND") ??
      refusals[0]
    );
  }

  #freshRefusals(): Reason[] {
    return [...this.#refusals.values()].filter(({ atMs }) => performance.now() - atMs < FRESH_MS);
  }

  /**
   * Whether this node has recently refused a cluster's member and welcomed none. REPLACING is then misleading: members
   * send it before they have dialled this node, so they do not know that it refuses them.
   */
  #refusesEveryCluster(): boolean {
    const refusedAtMs = this.#refusals.get(ITSELF)?.atMs ?? -Infinity;
    const sinceMs = performance.now() - FRESH_MS;
    return refusedAtMs > sinceMs && this.#welcomedAtMs <= sinceMs;
  }

  /** Whether a refusal with this code shows that this node is being kept out of its cluster. */
  #showsExclusion(code: string, { clusterId, start }: NodeRecord): boolean {
    if (code === "REPLACING" && this.#refusesEveryCluster()) return false;
    // These two refusals are about the node that sends them.
    if (code === "WRONG_NODE" || code === "OLDER_COPY") return false;
    // A member gets this refusal from a wiped peer, which no longer has the id that the member knows.
    if (clusterId !== null) return code !== "IDENTITY_CHANGED";
    // A node with --join may be started before it is added, and even before the cluster has formed.
    return this.#isAuto || start === "init" || (code !== "UNKNOWN_MEMBER" && code !== "WRONG_CLUSTER");
  }
}

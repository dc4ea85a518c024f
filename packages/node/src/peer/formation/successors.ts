import { simulator } from "@raftkv/base";
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { performance } from "@raftkv/base/timers";
import type { MemberRecord } from "../../data-dir/records/node-record.js";
import type { PeerRefusal } from "./peer-refusals.js";
import { refuseUnrelated } from "./unrelated-nodes.js";

/** A refused address is dialled again within 1.5 s, so a server whose answer is older than this may be gone. */
const FRESH_MS = 3_000;

/**
 * Returns why an empty server will not replace the named member, or null if it only has to wait.
 * @param isElsewhere whether the server has had time to answer at the member's address, and has not done so.
 */
export type WhyNotReplaced = (name: string, isElsewhere: boolean) => string | null;

interface Handshakes {
  readonly firstMs: number;
  readonly lastMs: number;
  /** Whether the server has dialled this node, which shows that its settings name this cluster. */
  readonly hasCalled: boolean;
}

/**
 * Tracks *successors*: empty servers with --auto that answer under a member's name and address, but with a new server
 * id, as after a lost disk. The leader may replace the member with its successor (R30).
 */
export class Successors {
  readonly #whyNotReplaced: WhyNotReplaced;
  /** By member name: the successor's id, the id of the server that it would replace, and when it last answered. */
  readonly #answers = new Map<string, { readonly id: string; readonly of: string; readonly atMs: number }>();
  /** The times of the first and the latest handshake of each empty server that is still running, by server id. */
  readonly #handshakeTimes = new Map<string, Handshakes>();

  constructor(whyNotReplaced: WhyNotReplaced) {
    this.#whyNotReplaced = whyNotReplaced;
  }

  /**
   * Notes an empty server that has the name of `member`. Returns the refusal, which tells the server what happens next.
   * @param address the address that this node dialled, or null if the peer dialled.
   * @param isVouchedFor is false if neither a certificate nor the server's addresses tie it to this cluster.
   */
  meet(peer: PeerIdentity, member: MemberRecord, address: string | null, isVouchedFor = true): PeerRefusal {
    const { name, serverId, witness } = member;
    if (!peer.members.some((listed) => listed.name === name && listed.witness === witness)) {
      const kind = witness ? "a witness: start it with" : "a member with data: start it without";
      return { code: "WRONG_KIND", message: `${name} can only be replaced by ${kind} --witness` };
    }
    const { firstMs, hasCalled, lastMs } = this.#noteHandshake(peer.serverId, address === null);
    if (!isVouchedFor && !hasCalled) return refuseUnrelated(member, peer);
    if (address === member.peer && serverId !== null)
      this.#answers.set(name, { id: peer.serverId, of: serverId, atMs: performance.now() });
    // A new server usually dials this node before this node has dialled the member's address again.
    const hasHadTime = lastMs - firstMs >= FRESH_MS;
    const why = this.#whyNotReplaced(name, hasHadTime && this.of(member) !== peer.serverId);
    simulator?.mark("an empty server is told why it is not replaced", why !== null);
    const empty = `${name} is empty, and the cluster knows it as server ${serverId}`;
    return why === null
      ? { code: "REPLACING", message: `${empty}. The leader replaces that server after --replace-after-ms` }
      : { code: "NOT_REPLACED", message: `${empty}. That server is not replaced, because ${why}` };
  }

  /** Returns the id of the successor that has recently answered at the member's address, or null. */
  of({ name, serverId }: MemberRecord): string | null {
    const answer = this.#answers.get(name);
    return answer?.of === serverId && performance.now() - answer.atMs < FRESH_MS ? answer.id : null;
  }

  #noteHandshake(id: string, isCall: boolean): Handshakes {
    const nowMs = performance.now();
    for (const [other, { lastMs }] of this.#handshakeTimes)
      if (nowMs - lastMs >= FRESH_MS) this.#handshakeTimes.delete(other);
    const { firstMs = nowMs, hasCalled = false } = this.#handshakeTimes.get(id) ?? {};
    const handshakes = { firstMs, lastMs: nowMs, hasCalled: hasCalled || isCall };
    this.#handshakeTimes.set(id, handshakes);
    return handshakes;
  }
}

/** Whether the peer runs with --auto, and has neither a cluster nor restored data. */
export function isEmptyWithAuto({ auto, clusterId, restored }: PeerIdentity): boolean {
  return auto !== undefined && clusterId === null && restored === null;
}

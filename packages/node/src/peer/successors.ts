import type { PeerIdentity } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import type { MemberRecord } from "../data-dir/identity.js";
import type { PeerRefusal } from "./formation.js";

/** A refused address is dialled again within 1.5 s, so a server whose answer is older than this may be gone. */
const FRESH_MS = 3_000;

/** Returns why the empty server `successor` will not replace the named member, or null if it only has to wait. */
export type WhyNotReplaced = (name: string, successor: string) => string | null;

/** Remembers the empty servers with --auto that answer in the place of members with other ids (R30). */
export class Successors {
  readonly #whyNotReplaced: WhyNotReplaced;
  readonly #answers = new Map<string, { readonly id: string; readonly of: string; readonly atMs: number }>();

  constructor(whyNotReplaced: WhyNotReplaced) {
    this.#whyNotReplaced = whyNotReplaced;
  }

  /**
   * Notes an empty server that has the name of `member`. Returns the refusal, which tells the server what happens next.
   * @param address the address that this node dialled, or null if the peer dialled.
   */
  meet(peer: PeerIdentity, member: MemberRecord, address: string | null): PeerRefusal {
    const { name, serverId, witness } = member;
    if (!peer.members.some((listed) => listed.name === name && listed.witness === witness)) {
      const kind = witness ? "a witness: start it with" : "a member with data: start it without";
      return { code: "WRONG_KIND", message: `${name} can only be replaced by ${kind} --witness` };
    }
    if (address === member.peer && serverId !== null)
      this.#answers.set(name, { id: peer.serverId, of: serverId, atMs: performance.now() });
    const why = this.#whyNotReplaced(name, peer.serverId);
    const empty = `${name} is empty, and the cluster knows it as server ${serverId}`;
    return why === null
      ? { code: "REPLACING", message: `${empty}. The leader replaces that server after --replace-after-ms` }
      : { code: "NOT_REPLACED", message: `${empty}. That server is not replaced, because ${why}` };
  }

  of({ name, serverId }: MemberRecord): string | null {
    const answer = this.#answers.get(name);
    return answer?.of === serverId && performance.now() - answer.atMs < FRESH_MS ? answer.id : null;
  }
}

/** Whether the peer runs with --auto, and has neither a cluster nor restored data. */
export function isEmptyWithAuto({ auto, clusterId, restored }: PeerIdentity): boolean {
  return auto !== undefined && clusterId === null && restored === null;
}

import { leaseOfId, shownLease } from "@raftkv/protocol";
import type { Caller } from "../api/caller.js";
import { ownError, refuse } from "../api/errors.js";
import type { LocalMember } from "../api/local-member.js";
import { STATUS } from "../grpc/status.js";
import { toId } from "../wire/index.js";
import type { Id } from "../wire/index.js";

/** Below this a lease's number in the store is its id. Larger and negative ids stand there as handles. */
const PLAIN_IDS = 2 ** 51;
/** The write is done, and the usual errors tell a client that nothing was. */
const ID_NOT_KNOWN = ownError(
  STATUS.unknown,
  "the request was carried out, but its answer is lost: this member is behind, and lacks the id of a lease",
);

export function leaseNumberOf(id: Id): number {
  return typeof id === "number" && id >= 0 && id < PLAIN_IDS ? id : leaseOfId(BigInt(id));
}

/** Turns the store's lease numbers into the ids that clients chose. */
export class LeaseIds {
  /** A handle was met that this member does not know. */
  hasMissed = false;
  readonly #member: LocalMember;

  constructor(member: LocalMember) {
    this.#member = member;
  }

  of(number: number): Id {
    if (number < PLAIN_IDS) return number;
    if (shownLease(number) === 0) return 0;
    const id = toId(this.#member.machine?.leaseIdOf(number) ?? BigInt(number));
    this.hasMissed ||= id === number;
    return id;
  }
}

/** Makes the response to a write. The leader's result may name a lease whose grant this member has yet to apply. */
export async function withLeaseIds<Response>(
  caller: Caller,
  respond: (ids: LeaseIds) => Response,
): Promise<Response> {
  const ids = new LeaseIds(caller.member);
  const response = respond(ids);
  if (!ids.hasMissed) return response;
  await caller
    .read({ linearizable: true, isLarge: false, needs: "anybody", run: () => null })
    .catch(() => refuse(ID_NOT_KNOWN));
  return respond(ids);
}

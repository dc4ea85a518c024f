import { leaseOfId, shownLease } from "@raftkv/protocol";
import type { Caller } from "./caller.js";
import { ownError, refuse } from "../wire/errors.js";
import type { LocalMember } from "./local-member.js";
import { STATUS } from "../wire/status.js";
import { toId } from "../wire/index.js";
import type { Id } from "../wire/index.js";

/**
 * etcd's lease IDs have 64 bits, but the store identifies a lease by a safe integer, its lease number. An ID below this
 * limit is its own lease number. Larger and negative IDs are mapped to numbers at or above the limit.
 */
const PLAIN_IDS = 2 ** 51;
/**
 * The error for a write that succeeded but whose response cannot be built. It says that the write was carried out,
 * because an ordinary error would imply that nothing was written.
 */
const ID_NOT_KNOWN = ownError(
  STATUS.unknown,
  "the request was carried out, but its response needs a lease ID that this lagging member does not know",
);

export function leaseNumberOf(id: Id): number {
  return typeof id === "number" && id >= 0 && id < PLAIN_IDS ? id : leaseOfId(BigInt(id));
}

/** Converts the store's lease numbers back to the IDs that clients chose. */
export class LeaseIds {
  /** True if `of` was given a mapped lease number whose ID this member does not know. */
  hasMissed = false;
  readonly #member: LocalMember;

  constructor(member: LocalMember) {
    this.#member = member;
  }

  /**
   * Returns the lease's ID. A key with its own TTL stores its expiry time in place of a lease number. `shownLease`
   * recognizes that, and the ID is then 0.
   */
  of(number: number): Id {
    if (number < PLAIN_IDS) return number;
    if (shownLease(number) === 0) return 0;
    const id = toId(this.#member.machine?.leaseIdOf(number) ?? BigInt(number));
    this.hasMissed ||= id === number;
    return id;
  }
}

/** Always returns the same ID for a lease, so that a page of a response has the same size when it is encoded again. */
export class StableLeaseIds extends LeaseIds {
  #idByNumber: Map<number, Id> | undefined;

  override of(number: number): Id {
    if (number < PLAIN_IDS) return number;
    const id = this.#idByNumber?.get(number) ?? super.of(number);
    if (id !== 0) (this.#idByNumber ??= new Map()).set(number, id);
    return id;
  }
}

/** Builds a write's response. If it refers to a lease that is unknown here, catches up and builds it again. */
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

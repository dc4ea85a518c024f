import { createHash, randomBytes } from "node:crypto";
import { toId } from "../wire/index.js";
import type { Id } from "../wire/index.js";

const NAMED_BY_ID = /^member-([1-9a-f][0-9a-f]{15})$/;

/**
 * Generates a member name that embeds a new, permanent etcd member ID. The node's own server ID cannot serve as that
 * ID, because the node picks it at its first start, while MemberAdd must return an ID immediately. The ID never starts
 * with 0, because etcdctl omits leading zeros when it prints an ID.
 */
export function newMemberName(): string {
  const name = `member-${randomBytes(8).toString("hex")}`;
  return NAMED_BY_ID.test(name) ? name : newMemberName();
}

/** Returns the ID embedded in a generated name, or the server ID, or (before the first start) a hash of the name. */
export function memberIdOf({
  name,
  serverId,
}: {
  readonly name: string;
  readonly serverId: string | null;
}): Id {
  const hex = NAMED_BY_ID.exec(name)?.[1] ?? serverId ?? createHash("sha256").update(name).digest("hex");
  return toId(BigInt(`0x${hex.slice(0, 16)}`));
}

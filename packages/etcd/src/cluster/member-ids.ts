import { createHash, randomBytes } from "node:crypto";
import { toId } from "../wire/index.js";
import type { Id } from "../wire/index.js";

const NAMED_BY_ID = /^member-([1-9a-f][0-9a-f]{15})$/;

/**
 * Generates a name that embeds a new, permanent member ID. The server ID cannot be used, because a node picks it at its
 * first start, while etcd's MemberAdd must return an ID immediately. The ID never starts with 0, because etcdctl omits
 * leading zeros.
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

import { createHash, randomBytes } from "node:crypto";
import { toId } from "../wire/index.js";
import type { Id } from "../wire/index.js";

const NAMED_BY_ID = /^member-([1-9a-f][0-9a-f]{15})$/;

/**
 * etcd adds a member without a name and gives it an id at once, while a node draws its server id when it first starts. So such a member
 * is named after a new id, which then is its id for good. The first digit is not 0, since etcdctl prints no leading zeros.
 */
export function newMemberName(): string {
  const name = `member-${randomBytes(8).toString("hex")}`;
  return NAMED_BY_ID.test(name) ? name : newMemberName();
}

/** The server id, as a rule. A member that was added by name and has not started has a hash of its name until then. */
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

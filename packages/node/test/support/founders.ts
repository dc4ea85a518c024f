import type { PeerIdentity } from "@raftkv/protocol/peer";
import type { MemberRecord, NodeRecord } from "../../dist/data-dir/records/node-record.js";

export const member = (name: string, more: Partial<MemberRecord> = {}): MemberRecord => ({
  name,
  serverId: `id-${name}`,
  peer: `${name}:7501`,
  client: null,
  witness: false,
  ...more,
});

/** Returns n1, n2 and n3, of which `odd` differs by `more`. */
export const three = (odd = "", more: Partial<MemberRecord> = {}): MemberRecord[] =>
  ["n1", "n2", "n3"].map((name) => member(name, name === odd ? more : {}));

/** Returns the record of n1, which has met the other two founders and has no cluster yet. */
export const record = (more: Partial<NodeRecord> = {}): NodeRecord => ({
  format: 1,
  name: "n1",
  serverId: "id-n1",
  clusterId: null,
  start: "init",
  begun: false,
  members: three(),
  former: [],
  restored: null,
  membersIndex: 0,
  removed: false,
  unfinished: false,
  ...more,
});

/** Returns the handshake of a founder that agrees with `record()`. */
export const peer = (more: Partial<PeerIdentity> = {}): PeerIdentity => ({
  clusterId: null,
  name: "n2",
  serverId: `id-${more.name ?? "n2"}`,
  advertisePeer: "n2:7501",
  advertiseClient: "n2:7401",
  members: three(),
  membersIndex: 0,
  restored: null,
  logFormat: 15,
  ...more,
});

import type { MemberRecord } from "../../../dist/data-dir/records/node-record.js";

/** The member "a" has the server id "A", the peer address "a:1" and the client address "a:2". */
export function member(name: string, more: Partial<MemberRecord> = {}): MemberRecord {
  return {
    name,
    serverId: name.toUpperCase(),
    peer: `${name}:1`,
    client: `${name}:2`,
    witness: false,
    ...more,
  };
}

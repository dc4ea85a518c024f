import { Op } from "./op.js";

/**
 * The rates of `raftkv top` count "read" and "write". The other two kinds manage sessions, watches, logins and the
 * cluster. A client's load counts "controlWrite" among its writes, and "control" among its reads.
 */
type OpKind = "read" | "write" | "control" | "controlWrite";

export const OP_KINDS: Readonly<Record<Op, OpKind>> = {
  [Op.put]: "write",
  [Op.get]: "read",
  [Op.delete]: "write",
  [Op.range]: "read",
  [Op.txn]: "write",
  [Op.leaseGrant]: "write",
  [Op.leaseRevoke]: "write",
  [Op.leaseKeepAlive]: "write",
  [Op.leaseTimeToLive]: "read",
  [Op.leaseList]: "read",
  [Op.sessionOpen]: "controlWrite",
  [Op.sessionClose]: "controlWrite",
  [Op.sessionKeepAlive]: "controlWrite",
  [Op.compact]: "write",
  [Op.catalog]: "read",
  [Op.catalogChange]: "write",
  [Op.watch]: "control",
  [Op.watchCancel]: "control",
  [Op.memberList]: "control",
  [Op.memberChange]: "control",
  [Op.leaderTransfer]: "control",
  [Op.leaderLeasesShow]: "control",
  [Op.leaderLeasesSet]: "control",
  [Op.increment]: "write",
  [Op.append]: "write",
  [Op.streamChange]: "write",
  [Op.streamInfo]: "read",
  [Op.streamList]: "read",
  [Op.revisionRaise]: "controlWrite",
  [Op.expiryList]: "read",
  [Op.login]: "control",
  [Op.authChange]: "control",
  [Op.authQuery]: "control",
  [Op.keyTimeToLive]: "read",
  [Op.history]: "read",
  [Op.revisionAt]: "read",
  [Op.undoCheck]: "read",
  [Op.undo]: "write",
  [Op.usage]: "read",
  [Op.quotaChange]: "controlWrite",
  [Op.quotaList]: "control",
  [Op.leaseOwners]: "read",
};

/** Returns the names under which the metrics count the operations of a kind. */
export function opNamesOf(kind: OpKind): string[] {
  return Object.entries(Op).flatMap(([name, op]) => (OP_KINDS[op] === kind ? [name] : []));
}

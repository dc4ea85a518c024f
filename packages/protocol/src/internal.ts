// This entry point serves raftkv's other packages. It is outside the compatibility promises, and may change at any time.
export { ByteQueue } from "./wire/byte-queue.js";
export { byLoad, loadBetween, usageReply, usageRequest } from "./cluster/usage.js";
export type { ClientLoad, ClientLoads, UsageFigures, WireUsage } from "./cluster/usage.js";
export type { UsageRequest } from "./request/request.js";
export { OP_KINDS, opNamesOf } from "./op-kinds.js";
export { explained } from "./tls/tls-fault.js";
export { WORDING } from "./wording.js";
export {
  QUOTA_LIMITS,
  QUOTA_NAME_BYTES_MAX,
  listPageReply,
  quotaChangeReply,
  quotaChangeRequest,
} from "./cluster/quotas.js";
export type {
  ListOp,
  ListPage,
  OwnedLeases,
  Owner,
  QuotaChange,
  QuotaFigures,
  QuotaLimit,
  QuotaOutcome,
  QuotaScope,
  QuotaStatus,
} from "./cluster/quotas.js";
export type { ListPageRequest, QuotaChangeRequest } from "./request/request.js";
export { quotaMessage, sharingMessage } from "./cluster/quota-messages.js";
export { HELD_KINDS, byHoldings, holdersTogether } from "./cluster/holders.js";
export type { HeldKind, HolderRow } from "./cluster/holders.js";
export { LEASE_DIGITS, namesLease } from "./lock-keys.js";
export { byteString, isCount } from "./wire/values.js";

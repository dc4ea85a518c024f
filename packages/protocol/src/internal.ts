// This entry point serves raftkv's other packages. It is outside the compatibility promises, and may change at any time.
export { ByteQueue } from "./wire/byte-queue.js";
export { byLoad, loadBetween, usageReply, usageRequest } from "./cluster/usage.js";
export type { ClientLoad, ClientLoads, UsageFigures, WireUsage } from "./cluster/usage.js";
export type { UsageRequest } from "./request/request.js";
export { OP_KINDS, opNamesOf } from "./op-kinds.js";
export { WORDING } from "./wording.js";

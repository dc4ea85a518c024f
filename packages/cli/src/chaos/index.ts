// Jepsen-lite shares the faults, the schedule, the proxies and the charts of `raftkv chaos`. They are not public.
export * from "../report/html.js";
export * from "../report/latency.js";
export * from "../report/svg.js";
export { Door } from "./door.js";
export { FAULTS, both, cut, healing, killed, listed, paused } from "./faults.js";
export type { Cut } from "./faults.js";
export { Link } from "./link.js";
export { sharesGroup } from "./nemesis.js";
export type { Fault, Nemesis, Scene, StruckFault } from "./nemesis.js";
export { Network } from "./network.js";
export type { PeerTls } from "./network.js";
export { LOOK_EVERY_MS, Pauses, at } from "./pauses.js";
export { planFaults, planRound } from "./schedule.js";
export type { PlannedFault } from "./schedule.js";

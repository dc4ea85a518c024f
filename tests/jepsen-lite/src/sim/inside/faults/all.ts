import { diskFull, diskStall, flip } from "./disks.js";
import type { Fault } from "./fault.js";
import { clientLink, delay, lane, oneWay, partition, reset } from "./links.js";
import { leases, member, transfer } from "./members.js";
import { clock, kill, powerLoss, stall, stop } from "./processes.js";

export const FAULTS: readonly Fault[] = [
  kill,
  powerLoss,
  stop,
  stall,
  clock,
  partition,
  oneWay,
  lane,
  delay,
  clientLink,
  reset,
  diskStall,
  diskFull,
  flip,
  transfer,
  leases,
  member,
];

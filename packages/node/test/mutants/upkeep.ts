import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const expiry = mutantsIn("group/upkeep/key-expiry.ts", "group/upkeep/key-expiry");
const gate = mutantsIn("service/writes/format-gate.ts", "service/writes/format-gate");
const clock = mutantsIn("group/time/cluster-clock.ts", "group/time/cluster-clock");
const readings = mutantsIn("group/time/clock-readings.ts", "group/time/cluster-clock");

/** Errors in the leader's work on keys that expire, in the cluster's time, and in the gate of log format 6. */
export const UPKEEP: readonly Mutant[] = [
  expiry("F9", "an election in an idle cluster gives keys their time anew", [
    "nowMs - appliedMs >= intervalMs",
    "appliedMs - nowMs >= intervalMs",
  ]),
  expiry("F9", "the leader overlooks a key whose put was under way", [
    "{ dueMs: appliedMs, key: NO_KEY }",
    "{ dueMs: nowMs, key: NO_KEY }",
  ]),
  expiry("F9", "the leader goes on from a key that a put under way may precede", [
    "first.dueMs <= appliedMs",
    "first.dueMs <= nowMs",
  ]),
  readings("F11", "half of a joint configuration agrees on the time by itself", [
    "outgoing.length === 0 || isMajority(outgoing)",
    "outgoing.length >= 0 || isMajority(outgoing)",
  ]),
  clock("F11", "a cluster of one follows a jump of its clock at once", [
    ">= JUMP_WAIT_MS",
    "<= JUMP_WAIT_MS",
  ]),
  clock("F11", "without a majority records get the latest clock", [
    "Math.min(...plausible)",
    "Math.max(...plausible)",
  ]),
  gate("F10", "new commands are proposed before their format is in force", [
    "mayPass = format <= this.#formatInForce",
    "mayPass = format <= this.#formatInForce + 1",
  ]),
];

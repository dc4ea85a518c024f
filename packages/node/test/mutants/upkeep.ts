import { mutantsIn } from "./mutant.js";
import type { Mutant } from "./mutant.js";

const expiry = mutantsIn("group/upkeep/key-expiry.ts", "group/upkeep/key-expiry");
const gate = mutantsIn("client/services/format-gate.ts", "client/format-gate");

/** Errors in the leader's work on keys that expire, and in the gate of log format 6. */
export const UPKEEP: readonly Mutant[] = [
  expiry("F9", "an election in an idle cluster gives keys their time anew", [
    "nowMs - appliedMs >= tellMs",
    "appliedMs - nowMs >= tellMs",
  ]),
  expiry("F9", "the leader overlooks a key whose put was under way", [
    "{ dueMs: appliedMs, key: NO_KEY }",
    "{ dueMs: nowMs, key: NO_KEY }",
  ]),
  expiry("F9", "the leader goes on from a key that a put under way may precede", [
    "first.dueMs <= appliedMs",
    "first.dueMs <= nowMs",
  ]),
  gate("F10", "new commands are proposed before their format is in force", [
    "settings.logFormat >= STREAMS_FORMAT",
    "settings.logFormat >= STREAMS_FORMAT - 1",
  ]),
];

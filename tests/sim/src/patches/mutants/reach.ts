// A seed draws at most three of about thirty workloads, so most seeds never run the code of a given mutant. The hunt
// skips those. A wrong entry here can make a mutant survive, but it cannot make one count as caught.
import type { Mutant } from "@raftkv/kit";

const ETCD = ["etcd", "etcd-model"];
const PAST = ["past", "past-jobs", "past-users"];

/**
 * Each entry selects mutants by rule, or by the beginning of the path or description. It then has the words of which a
 * seed's plan must have one, where `a+b` asks for both. The first match counts.
 */
const REACH: readonly (readonly [mutants: readonly string[], words: readonly string[]])[] = [
  [["a write whose reply was lost"], ["counter+lost-replies"]],
  [["node/src/backup/"], ["--backup-to"]],
  [["F13", "F14", "F15", "F16", "F17"], PAST],
  [["A10"], ["past-users"]],
  [["A2", "A3", "A4", "A5"], ["users"]],
  [["C10", "E1", "E2", "node/src/service/forward/"], ETCD],
  [["client/src/mirror/"], ["mirror"]],
  [["client/src/watch/"], ["watch", "mirror", "history"]],
  [["client/src/queue/", "C21"], ["queue"]],
  [["client/src/recipes/registration"], ["registry"]],
  [["client/src/recipes/election"], ["lock"]],
  [["S8", "F1", "F9", "F11"], ["history"]],
  [["client/src/recipes/"], ["lock", "holders"]],
  [["client/src/requests/lease-keeper"], ["keeper"]],
  [["C26", "C27"], ["releases"]],
  [["C12"], ["consumer"]],
  [["fsm/src/stream/", "C11"], ["retention"]],
  [
    ["fsm/src/state/leases", "F5"],
    ["history", "keeper", "lease"],
  ],
  [["R18", "R19", "R28", "R29"], ["reads"]],
  [["R21"], ["member"]],
  [["R24"], ["witness"]],
  [["R26"], ["flip"]],
  [
    ["R30", "R31"],
    ["--auto+wipe", "--auto+log-damage"],
  ],
  [["S10"], ["ambush"]],
  [["W3"], ["log-damage"]],
];

/** Returns the words of which a seed's plan must have one, or none if any seed may reach the mutant. */
export function wordsFor({ file, rule, says }: Mutant): readonly string[] {
  const selects = (one: string): boolean => one === rule || file.startsWith(one) || says.startsWith(one);
  return REACH.find(([mutants]) => mutants.some(selects))?.[1] ?? [];
}

import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const inService = (file: string) => mutantsIn(`../../launcher/src/${file}`, "embed/service");
const inProcess = (file: string) => mutantsIn(`../../launcher/src/${file}`, "embed/embed");
const fence = mutantsIn("migration/fence.ts", "migration/fence");

export const MUTANTS: readonly Mutant[] = [
  mutantsIn("connect/own-answer.ts", "connect/own-answers")(
    "C30",
    "a node of another cluster answers for a member",
    [" && node.clusterId === (status ?? node).clusterId", ""],
  ),
  mutantsIn("connect/one-process.ts", "connect/own-answers")(
    "R41",
    "namesakes in two clusters count as one member",
    [
      " && one.node.clusterId === other.node?.clusterId && one.node.name === other.node.name",
      " && one.node.name === other.node?.name",
    ],
  ),
  fence("E8", "an import overwrites a key that was put after its check", [
    "lessThan(checked + 1)",
    "lessThan(checked + 2)",
  ]),
  fence("E8", "an import revives a key that was deleted after its check", [
    "modRevision.greaterThan(0), ",
    "",
  ]),
  fence("E8", "an import writes without a check", ["      await this.#check();\n", ""]),
  fence("E8", "a compaction hides a deletion from an import", [
    "count === expectedKeys",
    "count <= expectedKeys",
  ]),
  mutantsIn("lock/run-holding.ts", "lock/overlap")("C24", "the guard lets a job outlive its lock", [
    "killAtMs: expiresAtMs - leadMs",
    "killAtMs: expiresAtMs + graceMs",
  ]),
  inService("embed/child.ts")("C14", "a node outlives its service", [
    'channel.once("close", () => resolve())',
    'channel.once("timeout", () => resolve())',
  ]),
  inProcess("embed/supervisor.ts")("C14", "a node that was killed is not started again", [
    "} else if (FINAL_CODES.has(end.code)) ",
    "} else if (FINAL_CODES.has(end.code) || end.signal !== null) ",
  ]),
  inProcess("embed/supervisor.ts")("C14", "a node with bad settings is started again and again", [
    "new Set([EXIT.usage, ",
    "new Set([",
  ]),
  inProcess("embed/options.ts")("C14", "an embedded node runs without --auto", [
    "auto: true,",
    "auto: false,",
  ]),
  inProcess("embed/options.ts")("C14", "a misspelt option is ignored", [
    'checkFields("the options of embedNode", options, OPTIONS);',
    "",
  ]),
  inService("embed/node-process.ts")("C14", "the node does not hold the lock, so every worker starts one", [
    'lock ?? "ignore"]',
    '"ignore"]',
  ]),
  inService("embed/node-process.ts")("C14", "the node inherits NODE_OPTIONS", [
    'new Set(["NODE_OPTIONS", ',
    "new Set([",
  ]),
  inService("embed/child.ts")("C14", "a signal stops the node before close()", [
    "process.on(signal, () => undefined);",
    "process.on(signal, () => process.exit(0));",
  ]),
];

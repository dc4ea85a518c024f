import { option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { JSON_FILE } from "../command.js";

export const OPTIONS = {
  operations: option.integer("operations in each history", 100_000, 1, 1e8),
  processes: option.integer("processes that ask at the same time", 10, 1, 100_000),
  keys: option.integer("keys", 100, 1, 1e7),
  cas: option.number("the share of compare-and-sets, of a register", 0.2, 0, 1),
  unknown: option.number("the share of unknown outcomes", 0.05, 0, 1),
  values: option.integer(
    "different values of the register and the store; 0 makes each one unique",
    5,
    0,
    1e9,
  ),
  seed: option.seed(),
  jsonFile: JSON_FILE,
};
export type CheckerBenchOptions = Values<typeof OPTIONS>;

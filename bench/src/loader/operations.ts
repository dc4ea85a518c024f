import { keyOf } from "./caller.js";
import type { Caller } from "./caller.js";
import type { Operation } from "./protocol.js";

/** Sends one request and waits for its response. */
export type Perform = (caller: Caller) => Promise<unknown>;

const MIXED_WRITES = 0.1;

/** @throws {Error} the key does not exist. Read benchmarks only read keys that were put before. */
async function get(caller: Caller, consistency: "linearizable" | "serializable"): Promise<void> {
  if ((await caller.target.get(caller.randomKey(), { consistency })) === null)
    throw new Error("a key that was put is not there");
}

/** The operations that a closed or an open loop can repeat. */
export const OPERATIONS: Partial<Record<Operation, Perform>> = {
  put: (caller) => caller.target.put(caller.randomKey(), caller.nextValue()),
  get: (caller) => get(caller, "linearizable"),
  "serializable-get": (caller) => get(caller, "serializable"),
  mixed: (caller) =>
    Math.random() < MIXED_WRITES
      ? caller.target.put(caller.randomKey(), caller.nextValue())
      : get(caller, "linearizable"),
  range: async ({ job, target }) => {
    const { firstKey, keys, rangeKeys } = job;
    const from = firstKey + Math.floor(Math.random() * (keys - rangeKeys + 1));
    const range = { start: keyOf(from), end: keyOf(from + rangeKeys) };
    const { entries } = await target.getRange(range);
    if (entries.length !== rangeKeys) throw new Error(`${entries.length} keys where ${rangeKeys} are`);
  },
};

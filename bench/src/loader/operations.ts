import { keyOf } from "./caller.js";
import type { Caller } from "./caller.js";
import type { Operation } from "./protocol.js";
import { clientOf } from "./target.js";

/** Sends one request and waits for its response. */
export type Perform = (caller: Caller) => Promise<unknown>;

const MIXED_WRITES = 0.1;

/** The operations that a closed or an open loop can repeat. */
export const OPERATIONS: Partial<Record<Operation, Perform>> = {
  put: (caller) => caller.target.put(caller.randomKey(), caller.nextValue()),
  get: (caller) => caller.target.get(caller.randomKey(), "linearizable"),
  "serializable-get": (caller) => caller.target.get(caller.randomKey(), "serializable"),
  mixed: (caller) =>
    Math.random() < MIXED_WRITES
      ? caller.target.put(caller.randomKey(), caller.nextValue())
      : caller.target.get(caller.randomKey(), "linearizable"),
  range: async ({ job, target }) => {
    const { firstKey, keys, rangeKeys } = job;
    const from = firstKey + Math.floor(Math.random() * (keys - rangeKeys + 1));
    const range = { start: keyOf(from), end: keyOf(from + rangeKeys) };
    const { entries } = await clientOf(target).getRange(range);
    if (entries.length !== rangeKeys) throw new Error(`${entries.length} keys where ${rangeKeys} are`);
  },
};

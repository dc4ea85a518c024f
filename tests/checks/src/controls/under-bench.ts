// Bugs that `raftkv bench` must notice, since it promises to check what it stores.
import type { Control } from "./control.js";
import { bench } from "./trials.js";

/** This condition holds only the hundredth time that it is evaluated. */
const ONCE = "(globalThis.calls = (globalThis.calls ?? 0) + 1) === 100";
const PUT = {
  file: "packages/fsm/src/apply/evaluate.ts",
  original: "batch.put(key, value, lease), previous",
};
const GET = {
  file: "packages/node/src/native/reads/reads.ts",
  original: "store.view(key, revision === 0 ? undefined : store.unlessSkipped(revision))",
};

export const UNDER_BENCH: readonly Control[] = [
  {
    name: "dropped write",
    about: "a node drops one write",
    seed: 1,
    patches: [{ ...PUT, replacement: `${ONCE} ? 1 : ${PUT.original}` }],
    trial: bench("a write was lost"),
  },
  {
    name: "doubled write",
    about: "a node applies one write twice",
    seed: 1,
    patches: [{ ...PUT, replacement: `(${ONCE} && batch.put(key, value, lease), 0) + ${PUT.original}` }],
    trial: bench("applied twice"),
  },
  {
    name: "changed value",
    about: "a node changes one value",
    seed: 1,
    patches: [{ ...PUT, replacement: `batch.put(key, ${ONCE} ? key : value, lease), previous` }],
    trial: bench("does not have the value"),
  },
  {
    name: "stale read",
    about: "a node serves one stale read",
    seed: 1,
    patches: [
      {
        ...GET,
        replacement: `store.view(key, store.get(key)?.version > 1 && ${ONCE} ? store.get(key).modRevision - 1 : undefined)`,
      },
    ],
    trial: bench("a read was stale"),
  },
];

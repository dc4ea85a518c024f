// This program runs under strace. It repeats each write call in both modes, on a separate store in DIR/MODE/CALL.
import { join } from "node:path";
import { Store } from "@raftkv/store";
import { CALLS, CALLS_EACH, MODES } from "./write-calls.js";
import type { WriteCall } from "./write-calls.js";

const VALUE = Buffer.alloc(64, "v");

const keyOf = (number: number): Buffer => Buffer.from(`${number}/key`);
const prefixOf = (number: number): Buffer => Buffer.from(`${number}/`);

/** Makes one call. `number` starts at 1, and serves as the log index for the Raft calls. */
async function call(store: Store, kind: WriteCall, number: number): Promise<void> {
  switch (kind) {
    case "applyMutations":
      await store.applyMutations([{ kind: "put", key: keyOf(number), value: VALUE }]);
      return;
    case "deletePrefixAt":
      await store.deletePrefixAt(prefixOf(number));
      return;
    case "applyMutationsRaft": {
      const batch = store.beginBatch();
      batch.beginEntry(number, 1);
      batch.put(keyOf(number), VALUE);
      await store.applyMutationsRaft(batch);
      return;
    }
    case "deletePrefixAtRaft":
      await store.deletePrefixAtRaft({ index: number, term: 1 }, prefixOf(number));
  }
}

const [dir = ""] = process.argv.slice(2);
const numbers = Array.from({ length: CALLS_EACH }, (_, i) => i + 1);
for (const mode of MODES) {
  for (const kind of CALLS) {
    const store = await Store.open(join(dir, mode, kind), { mode });
    // Write the keys that the deletes will remove. This one direct write is part of every expected count.
    await store.applyMutations(numbers.map((n) => ({ kind: "put", key: keyOf(n), value: VALUE })));
    if (kind.endsWith("Raft")) store.attachGroup({ metadata: () => new Map() });
    for (const number of numbers) await call(store, kind, number);
    await store.close();
  }
}

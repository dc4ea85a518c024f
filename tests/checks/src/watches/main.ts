import { log, option, runProgram } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { WATCHED_ENV, watchOverChanges } from "./watched.js";

const SHOWN_MAX = 10;

async function check(settings: { readonly keys: number; readonly readers: number }): Promise<boolean> {
  const nodes = await startCluster({ ...AS_DEPLOYED, nodes: 3, env: WATCHED_ENV });
  const { events, puts, wrong } = await watchOverChanges(nodes, { ...settings, log });
  await nodes.close();
  for (const line of wrong.slice(0, SHOWN_MAX)) log(`WRONG: ${line}`);
  log(`${puts} puts, ${events} events: ${wrong.length === 0 ? "kept" : `BROKEN (${wrong.length} watches)`}`);
  return wrong.length === 0;
}

process.exitCode = await runProgram({
  name: "check watches",
  about: `Watches many keys and their common prefix across two killed leaders and a compaction (F6). Fails if a watch
ends, or misses, repeats or reorders an event.`,
  options: {
    keys: option.integer("keys, each with its own watch", 10_000, 1, 10_000),
    readers: option.integer("watches of the prefix", 100, 1, 10_000),
  },
  run: check,
});

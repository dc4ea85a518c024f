import { put } from "@raftkv/client";
import type { Client, Operation } from "@raftkv/client";
import { Caller } from "./caller.js";
import type { Run } from "./run.js";

/** Sends one ordered sequence of atomic batches. */
export async function appendLoop(run: Run): Promise<void> {
  const target = run.targets[0] as Client;
  const caller = new Caller(run.job, target, 0);
  const appender = target.appender({ pipelineSize: run.job.pipelineSize });
  while (!run.isStopping) {
    const begin = performance.now();
    await appender.append(batchOf(caller), (_result, error) => {
      if (error !== null) return run.failed(error);
      run.done(begin);
      return undefined;
    });
  }
  await appender.close();
}

/** The keys are distinct, because a batch may not put the same key twice. */
function batchOf(caller: Caller): Operation[] {
  const keys = new Set<string>();
  while (keys.size < caller.job.opsPerBatch) keys.add(caller.randomKey());
  return [...keys].map((key) => put(key, caller.nextValue()));
}

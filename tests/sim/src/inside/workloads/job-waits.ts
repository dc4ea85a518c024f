// Callers add jobs and wait for them (C34). Each caller uses one id again and again, so an earlier result is always
// at hand, and knows how its job must end.
import { PermanentError } from "@raftkv/client";
import type { Client, Queue } from "@raftkv/client";
import { unlessOfClient } from "@raftkv/jepsen-lite/run/workloads/queue-operator";
import { pause } from "@raftkv/kit/sim";
import type { Stage } from "./workload.js";

const FATES = ["done", "fails once", "has two steps", "dead"] as const;
/** Crashes must not use up a job's attempts, nor may its result expire. */
const OPTIONS = { attempts: 1_000, backoffMs: 20, keepMs: 3_600_000 };

interface Task {
  readonly serial: number;
  readonly fate: (typeof FATES)[number];
}

export function waitForJobs(stage: Stage, client: Client): void {
  const { cluster, load, random } = stage;
  const queue = client.queue<Task>("waits");
  work(stage, queue);
  let lastSerial = 0;
  for (const id of ["one", "two", "three"])
    load.loop(random.fork(), 100, async () => {
      const task = { serial: (lastSerial += 1), fate: random.pick(FATES) };
      const outcome = await queue.add(task, { ...OPTIONS, id }).catch(unlessOfClient);
      // The id is taken by a dead job, or by one whose add had an unknown outcome.
      if (outcome?.added !== true) return void (await queue.remove(id).catch(unlessOfClient));
      if (random.chance(0.3)) await pause(random.between(0, 100));
      // A wait that misses its job never ends, which fails the run once the faults are over.
      const ended = await queue.wait(id).then(
        (job) => `${job?.state} ${String(job?.state === "dead" ? job.error : job?.result)}`,
        (error: unknown) => String(error),
      );
      if (ended !== `${task.fate === "dead" ? "dead" : "done"} ${task.serial}`)
        cluster.world.fail(new Error(`the wait for ${JSON.stringify(task)} has ended with: ${ended}`));
    });
}

function work({ random }: Stage, queue: Queue<Task>): void {
  queue.work(
    async ({ attempt, data: { fate, serial }, id }, tx) => {
      await pause(random.pick([0, 0, 0, 20, 300]));
      if (fate === "dead") throw new PermanentError(String(serial));
      if (fate === "fails once" && attempt === 1) throw new Error("the attempt fails");
      if (fate !== "has two steps") return serial;
      tx.enqueue(queue.job({ serial, fate: "done" }, { ...OPTIONS, id }));
      return "the first step";
    },
    { concurrency: 3, ttlSeconds: 3, onError() {} },
  );
}

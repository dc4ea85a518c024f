import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Load } from "../load.js";
import type { Stage } from "../workloads/workload.js";

const MAIN = fileURLToPath(new URL("worker-process-main.js", import.meta.url));

/** Returns a function that starts a worker of the `queue` workload. A worker that exits by itself fails the run. */
export function workerProcesses(
  load: Load,
  releasedUrl: string | null,
): NonNullable<Stage["startWorkerProcess"]> {
  return (endpoints, plan) => {
    const library = plan.isReleased ? releasedUrl : "@raftkv/client";
    const child = fork(MAIN, [JSON.stringify({ endpoints, library, plan })], { execArgv: [] });
    load.atClose(() => child.kill("SIGKILL"));
    child.on("message", ({ code, message, name }: NodeJS.ErrnoException) =>
      process.emitWarning(message, { code, type: name }),
    );
    child.once("exit", (code) => {
      if (code !== null)
        load.alongside(() => Promise.reject(new Error(`a worker's process exited with ${code}`)));
    });
    return (signal) => void child.kill(signal);
  };
}

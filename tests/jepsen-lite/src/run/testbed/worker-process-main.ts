// A worker of the `queue` workload in a process of its own, which the workload stops and kills.
import type { Library } from "../load.js";
import { startWorker } from "../workloads/queue-worker.js";
import type { WorkerPlan } from "../workloads/queue-worker.js";

const { endpoints, library, plan } = JSON.parse(process.argv[2] ?? "") as {
  endpoints: string[];
  library: string;
  plan: WorkerPlan;
};
process.on("disconnect", () => process.exit(0));
// The run decides which warnings are printed.
process.removeAllListeners("warning").on("warning", ({ code, message, name }: NodeJS.ErrnoException) => {
  process.send?.({ code, message, name });
});
const { connect } = (await import(library)) as Library;
// If the cluster is out of reach, this process only waits to be replaced.
const client = await connect({ endpoints }).catch(() => null);
if (client !== null) startWorker(client, plan, () => () => {});

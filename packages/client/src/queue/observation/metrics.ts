import { invalid } from "../../base/invalid.js";
import type { RequestOptions } from "../../options/options.js";
import { NO_OPTIONS } from "../../options/option-names.js";
import type { QueueStatus } from "./inspect.js";
import { JOB_STATES } from "./job-info.js";
import { REQUEST_OPTIONS } from "../../options/options.js";
import type { Queue } from "../queue.js";

type Sample = readonly [labels: string, value: number];

const GAUGES: readonly (readonly [name: string, help: string, samples: (of: QueueStatus) => Sample[]])[] = [
  ["jobs", "Jobs in each state.", (of) => JOB_STATES.map((state) => [`,state="${state}"`, of[state]])],
  [
    "oldest_waiting_seconds",
    "Time for which the oldest waiting job has been due.",
    (of) => [["", of.oldestWaitingMs / 1000]],
  ],
  ["paused", "1 while the queue is paused.", (of) => [["", Number(of.paused)]]],
  ["workers", "Workers whose lease is alive.", (of) => [["", of.workers]]],
];

/**
 * Returns the status of the queues in Prometheus's text format. One call takes them all, because the format allows each
 * metric only one group of lines. Fails like `get`.
 */
export async function queueMetrics(
  queues: readonly Pick<Queue, "name" | "namespace" | "status">[],
  options: RequestOptions = NO_OPTIONS,
): Promise<string> {
  REQUEST_OPTIONS.check("queueMetrics", options);
  const given: unknown = queues;
  if (!Array.isArray(given) || !queues.every((queue) => typeof Object(queue).status === "function"))
    throw invalid("queueMetrics() takes an array of queues, such as [client.queue(name), ordered.jobs]");
  // Prometheus sets the label `namespace` by itself on Kubernetes.
  const byLabels = new Map(
    queues.map((queue) => [`queue=${quoted(queue.name)},prefix=${quoted(queue.namespace)}`, queue]),
  );
  const all = await Promise.all(
    Array.from(byLabels, async ([labels, queue]) => ({ labels, status: await queue.status(options) })),
  );
  const lines = GAUGES.flatMap(([suffix, help, samples]) => {
    const name = `raftkv_queue_${suffix}`;
    const values = all.flatMap(({ labels, status }) =>
      samples(status).map(([more, value]) => `${name}{${labels}${more}} ${value}`),
    );
    return [`# HELP ${name} ${help}`, `# TYPE ${name} gauge`, ...values];
  });
  return `${lines.join("\n")}\n`;
}

function quoted(text: string): string {
  return `"${text.replaceAll(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;
}

import { connect, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { slowLink } from "./slow-link.js";

const VALUE = "v".repeat(64);

export interface PipelinesOptions {
  readonly sizes: readonly number[];
  readonly batches: number;
  /** The latency added in each direction between the client and the leader. */
  readonly delayMs: number;
  readonly rounds: number;
  readonly log: (line: string) => void;
}

export interface PipelineFigures {
  readonly size: number;
  readonly perSecond: number;
  /** The time from a batch's acceptance to its callback. */
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Measures each pipeline size. The sizes alternate, so that a busy machine slows all of them equally. */
export async function comparePipelines(
  options: PipelinesOptions,
): Promise<{ readonly figures: readonly PipelineFigures[]; readonly wrong: readonly string[] }> {
  const cluster = await startCluster({ ...AS_DEPLOYED, nodes: 3 });
  const wrong: string[] = [];
  const runs: PipelineFigures[] = [];
  try {
    const link = await slowLink(cluster.endpoint((await cluster.leader()).name), options.delayMs);
    const client = await connect({ endpoints: [link.address] });
    try {
      for (let round = 1; round <= options.rounds; round += 1) {
        for (const size of options.sizes) {
          const figures = await run(client, size, options.batches, wrong);
          options.log(`  round ${round}, pipeline ${size}: ${figures.perSecond.toFixed(0)} batches/s`);
          runs.push(figures);
        }
      }
    } finally {
      await client.close();
      await link.close();
    }
  } finally {
    await cluster.close();
  }
  return { figures: options.sizes.map((size) => medianOf(runs.filter((one) => one.size === size))), wrong };
}

async function run(client: Client, size: number, batches: number, wrong: string[]): Promise<PipelineFigures> {
  const appender = client.appender({ pipelineSize: size });
  // This first append opens the session and finds the leader before the clock starts.
  const { revision } = await appender.append([put("pipeline/first", VALUE)]);
  const told: number[] = [];
  const latencies: number[] = [];
  const startMs = performance.now();
  for (let i = 0; i < batches; i += 1) {
    let acceptedMs = Infinity;
    await appender.append([put(`pipeline/${i % 100}`, VALUE)], (result, error) => {
      latencies.push(performance.now() - acceptedMs);
      if (error !== null) wrong.push(`pipeline ${size}, batch ${i}: ${error.message}`);
      else told.push(result?.revision ?? 0);
    });
    acceptedMs = performance.now();
  }
  await appender.close();
  const seconds = (performance.now() - startMs) / 1_000;
  // There is no other writer, so the batches must get consecutive revisions.
  const isInOrder = told.length === batches && told.every((one, at) => one === revision + 1 + at);
  if (!isInOrder) wrong.push(`pipeline ${size}: the revisions are not one after the other`);
  latencies.sort((a, b) => a - b);
  const at = (part: number): number => latencies[Math.floor(latencies.length * part)] ?? 0;
  return { size, perSecond: batches / seconds, p50Ms: at(0.5), p99Ms: at(0.99) };
}

function medianOf(runs: readonly PipelineFigures[]): PipelineFigures {
  const sorted = runs.toSorted((a, b) => a.perSecond - b.perSecond);
  const median = sorted[Math.floor(sorted.length / 2)];
  if (median === undefined) throw new Error("there was no run");
  return median;
}

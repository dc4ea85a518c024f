import { readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";

const MIB = 1024 * 1024;
const TRIES = 15;

/**
 * A curve is level if its end is at most `ratio` times its middle, plus `slack`. The slack is one tooth of the sawtooth
 * that the measure has by design. A curve that grows with age ends at 1.8 times its middle.
 */
export const MEASURES = {
  files: { unit: "", ratio: 1.1, slack: 32 },
  bytes: { unit: "MiB", ratio: 1.1, slack: 8 },
  "LevelDB's logs": { unit: "MiB", ratio: 1.1, slack: 0.5 },
  descriptors: { unit: "", ratio: 1.1, slack: 8 },
  memory: { unit: "MiB", ratio: 1.1, slack: 16 },
  restart: { unit: "ms", ratio: 1.4, slack: 0 },
  put: { unit: "ms", ratio: 1.4, slack: 0 },
  range: { unit: "ms", ratio: 1.4, slack: 0 },
  lock: { unit: "ms", ratio: 1.4, slack: 0 },
  checkpoint: { unit: "ms", ratio: 1.4, slack: 0 },
} as const;

export type Measure = keyof typeof MEASURES;
export type Sample = Partial<Record<Measure | "clientMs", number>>;

export interface Curve {
  readonly measure: Measure;
  readonly values: readonly number[];
  readonly middle: number;
  readonly end: number;
  readonly isLevel: boolean;
}

/**
 * Compares the last quarter of the samples with the quarter around the middle. A time counts by its median. A size
 * counts by its trough, because growth raises that, while a peak only shows that hundreds of checkpoints met one merge.
 */
export function curveOf(measure: Measure, samples: readonly Sample[]): Curve {
  const values = samples.map((sample) => sample[measure] ?? NaN);
  const quarter = (from: number): number =>
    (MEASURES[measure].unit === "ms" ? median : trough)(
      values.slice(from * values.length, (from + 1 / 4) * values.length),
    );
  const [middle, end] = [quarter(3 / 8), quarter(3 / 4)];
  return {
    measure,
    values,
    middle,
    end,
    isLevel: end <= MEASURES[measure].ratio * middle + MEASURES[measure].slack,
  };
}

function trough(values: readonly number[]): number {
  return Math.min(...values);
}

/** Takes the changes in the machine's speed out of the requests' times. They show in the client too, which does not age. */
export function atOneSpeed(samples: readonly Sample[]): Sample[] {
  const usualMs = median(samples.map(({ clientMs = NaN }) => clientMs));
  return samples.map((sample) => {
    const scaled = { ...sample };
    for (const request of ["put", "range", "lock", "checkpoint"] as const)
      scaled[request] = ((sample[request] ?? NaN) * usualMs) / (sample.clientMs ?? NaN);
    return scaled;
  });
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? NaN;
}

export function sizesOf(pid: number, directory: string): Sample {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  // The node may delete a file after it has been listed.
  const mibOf = (listed: string[]): number =>
    listed.reduce(
      (sum, name) => sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0),
      0,
    ) / MIB;
  return {
    files: names.length,
    bytes: mibOf(names),
    "LevelDB's logs": mibOf(names.filter((name) => /\/(LOG|MANIFEST)/.test(name))),
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
    memory: Number(/^RssAnon:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024,
  };
}

/** Adds up the processor time of all threads, since LevelDB works on its own. */
export function processorMs(pid: number): number {
  const tasks = `/proc/${pid}/task`;
  const nanoseconds = (task: string): number =>
    Number.parseInt(readFileSync(`${tasks}/${task}/schedstat`, "utf8"), 10);
  return readdirSync(tasks).reduce((sum, task) => sum + nanoseconds(task), 0) / 1e6;
}

/** Measures the median processor time that the processes together spend on each kind of request. */
export async function costsOf(
  pids: readonly number[],
  client: Client,
  checkpoint: () => Promise<unknown>,
): Promise<Sample> {
  const spentMs = (): number => pids.reduce((sum, pid) => sum + processorMs(pid), 0);
  const requests = Object.entries({
    put: () => client.put("probe", "1"),
    range: () => Promise.all([client.count({ prefix: "lock/" }), client.queue("mail").counts()]),
    lock: () => client.withLock("lock/0", async () => undefined),
    checkpoint,
  }).map(([name, send]) => ({ name, send, costs: [] as number[] }));
  const clientCosts: number[] = [];
  while (clientCosts.length < TRIES) {
    const clientBefore = processorMs(process.pid);
    for (const { costs, send } of requests) {
      const before = spentMs();
      await send();
      costs.push(spentMs() - before);
    }
    clientCosts.push(processorMs(process.pid) - clientBefore);
  }
  return {
    ...Object.fromEntries(requests.map(({ costs, name }) => [name, median(costs)])),
    clientMs: median(clientCosts),
  };
}

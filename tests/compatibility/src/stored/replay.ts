// A log must replay by the rules that held when it was written (F1). These archives are nodes whose logs end with
// entries that today's rules would judge differently: job steps under quotas, which each release from 0.6.0 to 0.9.0
// judged in its own way (F19), and a transaction of log format 1.
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { codeOf, statusOf } from "../asking.js";
import type { Build } from "../build.js";
import type { Release } from "../releases.js";
import { prepareSingleNode, serving } from "./single-node.js";

/** The archive holds the data directory `n1/` and `expected.json`. */
export const REPLAY_ARCHIVE = "replay.tar.gz";
/** This key is written last, so its revision counts the writes that were admitted. */
export const LAST_KEY = "last";

export interface Replayed {
  readonly revision: number;
  readonly hash: string | null;
  /** The writes or jobs that were admitted, and those that were refused. */
  readonly finished: readonly string[];
  readonly refused: readonly string[];
}

const STEPS = 12;
const GROWTHS = ["nothing", "results", "keys", "data", "jobs"] as const;
const LIMITS = [{ keys: 10 }, { bytes: 3_000 }];

export function writeReplay(build: Build, release: Release, folder: string): Promise<void> {
  return release.queueLayout === null ? writeBaseFormat(build, folder) : writeQuotas(build, release, folder);
}

async function writeExpected(
  client: Client,
  endpoint: string,
  folder: string,
  outcomes: Pick<Replayed, "finished" | "refused">,
): Promise<void> {
  const { revision } = await client.put(LAST_KEY, "");
  const { hash } = await statusOf(endpoint, `?hash=true&revision=${revision}`);
  const expected: Replayed = { revision, hash, ...outcomes };
  writeFileSync(join(folder, "expected.json"), JSON.stringify(expected, null, 1));
}

/**
 * Holds a node in log format 1, as a member that never connects would. Its transaction counts more keys than any later
 * format allows. The directory is copied while the node runs, so the copy's checkpoint is empty.
 */
async function writeBaseFormat(build: Build, folder: string): Promise<void> {
  const { parseNodeOptions, startNode } = await build.load("@raftkv/node");
  const { connect, del, get, put } = await build.load("@raftkv/client");
  const [listenClient = "", listenPeer = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const dataDir = join(folder, "running");
  const place = {
    name: "n1",
    dataDir,
    listenClient,
    listenPeer,
    init: true,
    initialCluster: `n1=${listenPeer}`,
  };
  const settings = { maxRangeDeleteKeys: 5, walSegmentBytes: "64KiB", logLevel: "silent" };
  const node = await startNode(parseNodeOptions({ ...place, ...settings }, {}), { logFormat: 1 });
  const client = await connect({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS });
  try {
    for (let at = 0; at < 20; at += 1) await client.put(`many/${at}`, "");
    const outcomes = { finished: [] as string[], refused: [] as string[] };
    const steps = { count: get({ prefix: "many/" }, { countOnly: true }), delete: del({ prefix: "many/" }) };
    for (const [name, step] of Object.entries(steps)) {
      const code = await codeOf(client.txn().then(step, put(name, "")).commit());
      outcomes[code === "no error" ? "finished" : "refused"].push(name);
    }
    await writeExpected(client, node.endpoint, folder, outcomes);
    cpSync(dataDir, join(folder, "n1"), { recursive: true });
  } finally {
    await client.close();
    await node.close();
    rmSync(dataDir, { recursive: true });
  }
}

/** Kills the node while its checkpoint is still empty, so all of its log is replayed. */
async function writeQuotas(build: Build, release: Release, folder: string): Promise<void> {
  const { connect } = await build.load("@raftkv/client");
  const nodes = await prepareSingleNode(folder, { init: true });
  const endpoint = await serving(nodes, build);
  const client = await connect({ endpoints: [endpoint], timeoutMs: PATIENCE_MS });
  try {
    await until("the newest format of the log is in force", async () => {
      return (await statusOf(endpoint)).logFormat === release.logFormat;
    });
    const outcomes = { finished: [] as string[], refused: [] as string[] };
    for (const limits of LIMITS) {
      for (const grows of GROWTHS) {
        const prefix = `${grows}-by-${Object.keys(limits).join()}/`;
        await client.quotas.set({ prefix }, limits);
        outcomes[await runJob(client.namespace(prefix), grows)].push(prefix);
      }
    }
    await writeExpected(client, endpoint, folder, outcomes);
  } finally {
    await nodes.close();
    await client.close();
  }
}

/** Runs a job that enqueues its own next step, until it has made all steps or one is refused. */
async function runJob(client: Client, grows: (typeof GROWTHS)[number]): Promise<"finished" | "refused"> {
  const queue = client.queue<{ step: number; text: string }>("steps");
  const options = grows === "results" ? { keepMs: 86_400_000 } : {};
  let outcome: "finished" | "refused" | null = null;
  await queue.add({ step: 0, text: "" }, options);
  const worker = queue.work(
    ({ data: { step, text } }, tx) => {
      if (step === STEPS) return void (outcome ??= "finished");
      const next = { step: step + 1, text: grows === "data" ? text + "x".repeat(1_000) : text };
      tx.enqueue(queue.job(next, options));
      if (grows === "jobs") tx.enqueue(queue.job(next, options));
      if (grows === "keys") tx.put(`pages/${step}`, "x".repeat(500));
      return "x".repeat(500);
    },
    {
      onError(error) {
        if ((error as { code?: string }).code === "QUOTA_EXCEEDED") outcome ??= "refused";
      },
    },
  );
  const ended = await until("the job has finished, or is refused", () => outcome);
  await worker.close();
  return ended;
}

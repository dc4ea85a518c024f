import { Agent, request } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { log } from "@raftkv/kit";
import { readProcessUse } from "../meters/processes.js";
import { keyAt, openPage, underLoad } from "./scene.js";
import type { Scene } from "./scene.js";

const SHARE_MAX = 0.03;
const MS = { settling: 5_000, recording: 20_000, turn: 1_000 };
const LOAD = { clients: 64, pauseMs: () => 0 };
const KEY = `keys?prefix=orders/&key=${keyAt(0)}`;
const VIEWS = ["", "", "", "", KEY, KEY, "streams?name=events", "queues", "leases", "members"];

interface RecordedCall {
  readonly atMs: number;
  readonly url: string;
  readonly given: object;
}

/**
 * Measures the loaded leader's processor time for each request, with and without ten pages, in short turns. The pages'
 * calls are recorded and replayed, because ten browsers would take the cluster's processors and change its batching.
 */
export async function measureCost(scene: Scene, turns: number): Promise<boolean> {
  const { client, cluster } = scene;
  await client.stream("events").append(Array.from({ length: 100 }, (_, at) => ({ body: `event ${at}` })));
  await client.queue("mail").add({ to: "ann@example.com" });
  await client.lock("backup");
  const { name, pid } = await cluster.leader();
  const calls = await record(scene, name);
  log(`ten pages make ${((1_000 * calls.length) / MS.recording).toFixed(1)} calls a second`);
  // The stream now differs from what its page knows, so every replayed call reads the records, as for a busy stream.
  await client.stream("events").append([{ body: "later" }]);
  const agent = new Agent({ keepAlive: true });
  const costs = await underLoad(client, LOAD, async (load) => {
    const cost = async (work: Promise<unknown>): Promise<number> => {
      const [cpu, rounds] = [readProcessUse(pid)?.cpuSeconds ?? Number.NaN, load.rounds];
      await work;
      return ((readProcessUse(pid)?.cpuSeconds ?? Number.NaN) - cpu) / (load.rounds - rounds);
    };
    await delay(MS.settling);
    const shares = { ten: [] as number[], fifty: [] as number[] };
    for (let turn = 0; turn < turns; turn += 1) {
      if (turn % 20 === 0) log(`under load: turn ${turn} of ${turns}`);
      const copy = (_: unknown, at: number) =>
        replay(calls, ((turn + 3 * at) * MS.turn) % MS.recording, agent);
      const ten = await cost(copy(null, 0));
      const alone = await cost(delay(MS.turn));
      const fifty = await cost(Promise.all(Array.from({ length: 5 }, copy)));
      shares.ten.push(Math.log(ten / alone));
      shares.fifty.push(Math.log(fifty / alone) / 5);
    }
    return shares;
  });
  agent.destroy();
  // The cost of ten pages is about as large as the noise, so the cost of fifty gives the more exact figure.
  const [ten, fifth] = [estimate("ten pages", costs.ten), estimate("a fifth of fifty pages", costs.fifty)];
  return fifth.share <= SHARE_MAX && ten.share - 2 * ten.error <= SHARE_MAX;
}

function estimate(what: string, shares: readonly number[]): { share: number; error: number } {
  const share = mean(shares);
  const error = Math.sqrt(mean(shares.map((one) => (one - share) ** 2)) / shares.length);
  log(
    `${what}: ${(100 * share).toFixed(1)} % of the leader's time, with a standard error of ${(100 * error).toFixed(1)}`,
  );
  return { share, error };
}

async function record(scene: Scene, node: string): Promise<RecordedCall[]> {
  const pages = await Promise.all(VIEWS.map((view) => openPage(scene, node, view)));
  await delay(MS.settling);
  const [calls, beganMs] = [[] as RecordedCall[], performance.now()];
  for (const page of pages)
    page.on("request", (one) =>
      calls.push({ atMs: performance.now() - beganMs, url: one.url(), given: one.postDataJSON() as object }),
    );
  await delay(MS.recording);
  await Promise.all(pages.map((page) => page.close()));
  return calls;
}

/** Repeats the calls of one turn at their times. Rejects if one is refused, because a refusal would be cheap. */
function replay(calls: readonly RecordedCall[], fromMs: number, agent: Agent): Promise<unknown> {
  const send = ({ given, url }: RecordedCall): Promise<void> =>
    new Promise((resolve, reject) => {
      request(url, { method: "POST", agent, headers: { "content-type": "application/json" } }, (response) => {
        if (response.statusCode === 200) response.resume().on("end", resolve);
        else reject(new Error(`${url} was refused with ${response.statusCode}`));
      })
        .on("error", reject)
        // The cluster's view asks only for the points since its last call.
        .end(JSON.stringify("since" in given ? { since: Date.now() - 2 * MS.turn } : given));
    });
  const due = calls.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + MS.turn);
  return Promise.all([
    delay(MS.turn),
    ...due.map((call) => delay(call.atMs - fromMs).then(() => send(call))),
  ]);
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

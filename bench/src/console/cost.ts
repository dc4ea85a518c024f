import { setTimeout as delay } from "node:timers/promises";
import { log } from "@raftkv/kit";
import { readProcessUse } from "../meters/processes.js";
import { keyAt, openPage, underLoad } from "./scene.js";
import type { Scene } from "./scene.js";

const SHARE_MAX = 0.03;
const ROUNDS = 3;
const SETTLE_MS = 5_000;
const LOAD = { clients: 64, pauseMs: () => 0 };
const KEY = `keys?prefix=orders/&key=${keyAt(0)}`;
const VIEWS = ["", "", "", "", KEY, KEY, "streams?name=events", "queues", "leases", "members"];

/**
 * Measures the leader's processor time with and without ten pages, by turns. A saturated node uses all the time that it
 * gets, pages or not, so the pages' cost is measured without load and is then compared with the time under load.
 */
export async function measureCost(scene: Scene, seconds: number): Promise<boolean> {
  const { client, cluster } = scene;
  await client.stream("events").append(Array.from({ length: 100 }, (_, at) => ({ body: `event ${at}` })));
  await client.queue("mail").add({ to: "ann@example.com" });
  await client.lock("backup");
  const { name, pid } = await cluster.leader();
  const msPerSecond = async (): Promise<number> => {
    await delay(SETTLE_MS);
    const before = readProcessUse(pid)?.cpuSeconds ?? Number.NaN;
    await delay(seconds * 1_000);
    return (((readProcessUse(pid)?.cpuSeconds ?? Number.NaN) - before) * 1_000) / seconds;
  };
  const costs: number[] = [];
  for (let round = 1; round <= ROUNDS; round += 1) {
    const alone = await msPerSecond();
    const pages = await Promise.all(VIEWS.map((view) => openPage(scene, name, view)));
    const watched = await msPerSecond();
    await Promise.all(pages.map((page) => page.close()));
    costs.push(watched - alone);
    log(
      `round ${round}: the idle leader uses ${alone.toFixed(0)} ms a second, and ${watched.toFixed(0)} with ten pages`,
    );
  }
  const loaded = await underLoad(client, LOAD, msPerSecond);
  const share = (costs.sort((one, other) => one - other)[ROUNDS >> 1] ?? Number.NaN) / loaded;
  log(
    `under load it uses ${loaded.toFixed(0)} ms a second, of which ten pages are ${(100 * share).toFixed(1)} %`,
  );
  return share <= SHARE_MAX;
}

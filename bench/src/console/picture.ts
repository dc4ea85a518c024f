import { setTimeout as delay } from "node:timers/promises";
import { log } from "@raftkv/kit";
import { openPage, underLoad } from "./scene.js";
import type { Scene } from "./scene.js";

const MINUTE_MS = 60_000;
/** The load swells and ebbs, as a service's does. */
const LOAD = {
  clients: 48,
  pauseMs: () => 14 + 8 * Math.sin(Date.now() / 17_000) + 3 * Math.sin(Date.now() / 5_000),
};
const VIEW = { viewport: { width: 1_400, height: 810 }, deviceScaleFactor: 1 };

/** Loads the cluster for three minutes, moves the leadership on the way, and photographs the page. */
export function takePicture(scene: Scene, path: string): Promise<boolean> {
  const { client, cluster } = scene;
  return underLoad(client, LOAD, async () => {
    for (let minute = 1; minute <= 3; minute += 1) {
      await delay(MINUTE_MS);
      log(`under load: minute ${minute} of 3`);
      if (minute === 2) await client.members.transferLeadership();
    }
    const page = await openPage(scene, "n1", "", VIEW);
    await page.locator("canvas").first().waitFor();
    await page.screenshot({ path });
    log(`wrote ${path}, with ${(await cluster.leader()).name} as the leader`);
    return true;
  });
}

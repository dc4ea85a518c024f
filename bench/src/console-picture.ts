// `npm run bench console`: makes the README's picture of the console.
import { setTimeout as delay } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { log, option, runProgram, skipped } from "@raftkv/kit";
import { findChromium, launchChromium } from "@raftkv/kit/browser";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";

const MINUTE_MS = 60_000;
const CLIENTS = 48;
const VALUE = JSON.stringify({ state: "paid", note: "x".repeat(70) });
const VIEW = { viewport: { width: 1_400, height: 810 }, deviceScaleFactor: 1 };

/** The load swells and ebbs, as a service's does. */
const pauseMs = (): number => 14 + 8 * Math.sin(Date.now() / 17_000) + 3 * Math.sin(Date.now() / 5_000);

/** Keeps clients putting and getting during `work`. */
async function underLoad(client: Client, work: () => Promise<void>): Promise<void> {
  const load = { isOn: true };
  const loop = async (_: unknown, own: number): Promise<void> => {
    for (let round = 0; load.isOn; round += 1) {
      const key = `load/${own}/${round % 500}`;
      await client.put(key, VALUE);
      await Promise.all([client.get(key), client.get(key)]);
      await delay(pauseMs());
    }
  };
  await Promise.all([work().finally(() => (load.isOn = false)), ...Array.from({ length: CLIENTS }, loop)]);
}

async function takePicture({ picture }: { readonly picture: string }): Promise<boolean | number> {
  if (findChromium() === null) return skipped("this needs chromium (Debian: apt-get install chromium)");
  const cluster = await startCluster({ ...AS_DEPLOYED, nodes: 3, settings: { historyKeepMs: "1h" } });
  const browser = await launchChromium();
  try {
    const client = await cluster.connect();
    await underLoad(client, async () => {
      for (let minute = 1; minute <= 3; minute += 1) {
        await delay(MINUTE_MS);
        log(`under load: minute ${minute} of 3`);
        if (minute === 2) await client.members.transferLeadership();
      }
      const page = await browser.newPage(VIEW);
      await page.goto(`http://${cluster.endpoint("n1")}/#/`);
      await page.locator("canvas").first().waitFor();
      await page.screenshot({ path: picture });
    });
    log(`wrote ${picture}, with ${(await cluster.leader()).name} as the leader`);
    return true;
  } finally {
    await browser.close();
    await cluster.close();
  }
}

process.exitCode = await runProgram({
  name: "bench console",
  about: "Loads a cluster for three minutes, moves the leadership on the way, and photographs the console.",
  options: { picture: option.text("the PNG file to write", "docs/console.png") },
  run: takePicture,
});

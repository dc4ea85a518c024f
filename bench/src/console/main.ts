import { setTimeout as delay } from "node:timers/promises";
import { log, option, runProgram } from "@raftkv/kit";
import { findChromium, launchChromium } from "@raftkv/kit/browser";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { measureBrowsing } from "./browsing.js";
import { measureCost } from "./cost.js";
import { takePicture } from "./picture.js";
import { fill } from "./scene.js";

const SETTLING_MS = 20_000;

interface Settings {
  readonly keys: number;
  readonly turns: number;
  readonly picture: string | null;
}

async function run({ keys, picture, turns }: Settings): Promise<boolean> {
  if (findChromium() === null || process.platform !== "linux") {
    log("skipped: this needs Linux and chromium (Debian: apt-get install chromium)");
    return true;
  }
  const cluster = await startCluster({ ...AS_DEPLOYED, nodes: 3, settings: { historyKeepMs: "1h" } });
  const browser = await launchChromium();
  try {
    const scene = { browser, cluster, client: await cluster.connect() };
    if (picture !== null) return await takePicture(scene, picture);
    await fill(scene.client, keys);
    log("waiting for the nodes to finish writing their tables");
    await delay(SETTLING_MS);
    const isQuick = await measureBrowsing(scene, keys);
    return (await measureCost(scene, turns)) && isQuick;
  } finally {
    await browser.close();
    await cluster.close();
  }
}

process.exitCode = await runProgram({
  name: "bench console",
  about: `Browses a full cluster in Chromium, and measures what ten open pages cost a node under load. Fails if a step
of browsing takes over 200 ms, or if the pages cost over 3 % of the node's processor time.`,
  options: {
    keys: option.integer("keys in the cluster", 1_000_000, 10_000),
    turns: option.integer("turns of three seconds, with no, ten and fifty pages", 80, 2),
    picture: option.text("only write a picture of the cluster under load to this PNG file", null),
  },
  run,
});

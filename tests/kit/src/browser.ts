// This module is `@raftkv/kit/browser`. It drives the machine's own Chromium, so nothing downloads a browser.
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { Browser } from "playwright-core";
import { PATIENCE_MS } from "./timings.js";

export type { Browser, BrowserContext, BrowserContextOptions, Locator, Page } from "playwright-core";

/** Names that end in `.test` lead to this machine. No other name or address resolves, so only loopback is reached. */
const LOOPBACK_ONLY = [
  "--host-resolver-rules=MAP *.test 127.0.0.1, MAP localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  "--no-proxy-server",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

/** This list replaces the list of playwright-core, so it repeats the entries that the tests need. */
const DISABLED_FEATURES = [
  // These would contact other machines.
  "AimEnabled,LensOverlay,MediaRouter,NetworkTimeServiceQuerying,OptimizationHints,PreconnectToSearch",
  // These would change how a page is loaded.
  "AvoidUnnecessaryBeforeUnloadCheckSync,HttpsFirstBalancedModeAutoEnable,HttpsUpgrades,PaintHolding",
  // These start processes that nothing uses, which take a third of the time to open a page.
  "SpareRendererForSitePerProcess,WebUIOmniboxAimPopup,WebUIOmniboxPopup",
];

/** Returns the path of Chromium, or null if it is not on the PATH. */
export function findChromium(): string | null {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const candidates = folders.flatMap((folder) =>
    ["chromium", "chromium-browser"].map((name) => join(folder, name)),
  );
  return candidates.find((path) => existsSync(path)) ?? null;
}

/** Starts a headless Chromium, which the caller closes. */
export async function launchChromium(): Promise<Browser> {
  const executablePath = findChromium();
  if (executablePath === null) throw new Error("chromium is not installed");
  const { chromium } = await import("playwright-core");
  const args = [...LOOPBACK_ONLY, `--disable-features=${DISABLED_FEATURES.join(",")}`];
  return chromium.launch({ executablePath, args, timeout: PATIENCE_MS });
}

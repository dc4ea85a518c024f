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
  return chromium.launch({ executablePath, args: LOOPBACK_ONLY, timeout: PATIENCE_MS });
}

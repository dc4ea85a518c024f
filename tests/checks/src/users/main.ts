import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { UsageError, log, option, runProgram, skipped } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { ROOT } from "@raftkv/compatibility/build";
import { whyNoReleasedBuild } from "@raftkv/compatibility/from-history";
import { RELEASES } from "@raftkv/compatibility/releases";
import { checkRevoke } from "./revoke.js";
import { checkSecrets } from "./secrets.js";
import { checkUpgrade } from "./upgrade.js";

const OPTIONS = {
  rounds: option.text("rounds of each measurement", null),
  seconds: option.text("the duration of each load in a round", null),
  warmup: option.text("seconds that each load runs before the first round", null),
  dir: option.text("the directory for the nodes' data", null),
};
type Settings = Values<typeof OPTIONS>;

/** Runs a part that measures. The benchmark program has the load generator, and validates the options. */
async function measure(part: string, settings: Settings): Promise<void> {
  const options = Object.entries(settings).flatMap(([name, text]) =>
    text === null ? [] : [`--${name}`, text],
  );
  const program = join(ROOT, "bench", "dist", "by-turns", "users.js");
  const { status } = spawnSync(process.execPath, [program, "--parts", part, ...options], {
    stdio: "inherit",
  });
  if (status !== 0) throw new Error(`the measurement ended with ${status}`);
}

const PARTS: Readonly<Record<string, (settings: Settings) => Promise<void>>> = {
  revoke: () => checkRevoke(log),
  secrets: () => checkSecrets(log),
  upgrade: () => checkUpgrade(log),
  strangers: (settings) => measure("strangers", settings),
  failover: (settings) => measure("failover", settings),
  speed: (settings) => measure("speed", settings),
};

async function check(settings: Settings, names: readonly string[]): Promise<boolean | number> {
  const unknown = names.find((name) => !Object.hasOwn(PARTS, name));
  if (unknown !== undefined) throw new UsageError(`there is no part "${unknown}"`);
  const chosen = names.length === 0 ? Object.keys(PARTS) : names;
  const obstacle = chosen.includes("upgrade") ? whyNoReleasedBuild(RELEASES[12]) : null;
  let passed = true;
  for (const name of chosen.filter((one) => one !== "upgrade" || obstacle === null)) {
    try {
      await PARTS[name]?.(settings);
      log(`${name}: ok`);
    } catch (error) {
      log(`${name}: FAILED: ${(error as Error).stack ?? String(error)}`);
      passed = false;
    }
  }
  return passed && (obstacle === null || skipped(`the part upgrade: ${obstacle}`));
}

process.exitCode = await runProgram({
  name: "check users",
  about: `Checks logins and permissions on node processes. The parts are:

  revoke     a permission is revoked while 64 clients write and watch, also across a killed leader
  secrets    no password or hash appears in logs, errors, listings, exports or the process list
  upgrade    a released cluster is upgraded node by node under load, then authentication is enabled
  strangers  1,000 wrong passwords a second at most double the p99 of puts
  failover   logins make a failover of 256 clients at most 1.2 times as long
  speed      puts and gets reach at least 95 % of their rate without authentication

The last three parts measure, take the options, and need a quiet machine.`,
  operands: "[PART…]",
  options: OPTIONS,
  run: check,
});

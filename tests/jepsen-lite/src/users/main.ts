// `npm run check users`: logins and permissions with real processes. Exits 1 if a part fails, 2 for a wrong option.
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { ROOT } from "../released/build.js";
import { whyNoReleasedBuild } from "../released/from-history.js";
import { RELEASES } from "../released/releases.js";
import { checkRevoke } from "./revoke.js";
import { checkSecrets } from "./secrets.js";
import { checkUpgrade } from "./upgrade.js";

const USAGE = `usage: npm run check users -- [PART…] [--rounds N] [--seconds S] [--warmup S] [--dir DIR]

  revoke     a permission is taken while 64 clients write and watch, also over a killed leader
  secrets    no password or hash in logs, errors, listings, export and process list
  upgrade    the released commit is upgraded node by node under load, then authentication is turned on
  strangers  the p99 of puts beside 1,000 wrong passwords a second: at most twice as high
  failover   256 clients lose their leader, with logins and without: at most 1.2 times as long
  speed      puts and gets with authentication on: at least 95 % of those without

The options are for the last three, which measure by turns and need a quiet machine.
`;

const log = (line: string): void => void process.stdout.write(`${line}\n`);
const args = process.argv.slice(2);
const firstOption = args.findIndex((arg) => arg.startsWith("-"));
const options = firstOption === -1 ? [] : args.splice(firstOption);

/** The benchmarks have the loader, and the frame that compares by turns. */
async function measure(part: string): Promise<void> {
  const program = join(ROOT, "bench", "dist", "by-turns", "users.js");
  const { status } = spawnSync(process.execPath, [program, "--parts", part, ...options], {
    stdio: "inherit",
  });
  if (status !== 0) throw new Error(`the measurement ended with ${status}`);
}

const PARTS: Readonly<Record<string, () => Promise<void>>> = {
  revoke: () => checkRevoke(log),
  secrets: () => checkSecrets(log),
  async upgrade() {
    const obstacle = whyNoReleasedBuild(RELEASES[0]);
    if (obstacle === null) await checkUpgrade(log);
    else log(`skipped: ${obstacle}`);
  },
  strangers: () => measure("strangers"),
  failover: () => measure("failover"),
  speed: () => measure("speed"),
};

if (options.includes("--help")) process.stdout.write(USAGE);
else if (args.some((name) => !Object.hasOwn(PARTS, name))) {
  process.stderr.write(`error: a part is unknown\n${USAGE}`);
  process.exitCode = 2;
} else {
  for (const name of args.length === 0 ? Object.keys(PARTS) : args) {
    try {
      await PARTS[name]?.();
      log(`${name}: ok`);
    } catch (error) {
      log(`${name}: FAILED: ${(error as Error).stack ?? String(error)}`);
      process.exitCode = 1;
    }
  }
}

import { delimiter, resolve } from "node:path";
import { build } from "../build.mjs";
import { run } from "../child.mjs";
import { install } from "../install.mjs";
import { claim, release, withLock } from "./lock.mjs";

const CLUSTER_IS_UP = "The cluster is up";

/** Installs and builds whatever is missing or outdated, and resolves with an exit code. The caller holds the lock. */
export async function makeReady(options) {
  return (await install()) || (await build(options));
}

/** Runs `npm start`, and resolves with an exit code. Other commands wait until the cluster is up. */
export async function start(args) {
  claim("start", "`npm start`");
  try {
    const code = await withLock("`npm start`", () => makeReady({ productOnly: true }));
    if (code !== 0) return code;
    // The nodes must still shut down cleanly after the terminal has closed.
    process.stderr.on("error", () => undefined);
    let recent = "";
    const onStderr = (chunk) => {
      recent = recent.slice(-CLUSTER_IS_UP.length) + String(chunk);
      if (recent.includes(CLUSTER_IS_UP)) release("start");
      process.stderr.write(chunk);
    };
    // Under npm the command suggests `npx`, which is needlessly slow for a user who has followed the README.
    const isOnPath = (process.env.PATH ?? "").split(delimiter).includes(resolve("bin"));
    if (isOnPath && args.includes("--detach")) delete process.env.npm_config_user_agent;
    return await run(process.execPath, ["packages/cli/bin/raftkv.cjs", "cluster", "start", ...args], {
      onStderr,
    });
  } finally {
    release("start");
  }
}

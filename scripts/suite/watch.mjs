// Runs mocha again after each edit. Every run is a new process, because Node.js never loads an ES module twice.
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { inputs, stampOf } from "../checkout/stamp.cjs";
import { run } from "../child.mjs";
import { packageFolders } from "../install.mjs";
import { MOCHA } from "./mocha.mjs";

/** Polling sees every way of saving a file, on every file system. */
const POLL_MS = 500;

function stampOfSources() {
  const folders = [...packageFolders(), "examples"].flatMap((folder) =>
    ["src", "test", "bin"].map((part) => join(folder, part)),
  );
  return `${inputs()} ${stampOf([...folders, "scripts", "tests/support"])}`;
}

/** Resolves with an exit code once a signal has ended a run. Mocha builds what has changed. */
export async function watch(args, env) {
  for (;;) {
    const tested = stampOfSources();
    // Mocha's own code is the number of failures, which could be taken for a signal.
    const code = await run(process.execPath, [MOCHA, "--posix-exit-codes", ...args], { env });
    if (code > 128) return code;
    console.log("waiting for an edit …");
    while (stampOfSources() === tested) await sleep(POLL_MS);
  }
}

import { log, option, runProgram, skipped } from "@raftkv/kit";
import { findChromium } from "@raftkv/kit/browser";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { findHaproxy } from "./balancers.js";
import { reloadInBrowser } from "./browser.js";
import { conform } from "./conformance.js";
import { followUnderFaults } from "./faults.js";
import { installLibraries } from "./libraries.js";
import { writeWhileRedeploying } from "./redeploy.js";

const PARTS = ["conformance", "faults", "redeploy", "browser"] as const;

interface Settings {
  readonly parts: readonly string[];
  readonly messages: number;
  readonly readers: number;
}

async function check({ messages, parts, readers }: Settings): Promise<boolean | number> {
  const missing = await installLibraries();
  if (missing !== null) return skipped(missing);
  const nodes = await startCluster({ ...AS_DEPLOYED, nodes: 3 });
  const results: boolean[] = [];
  if (parts.includes("conformance")) results.push(await conform(nodes, 1), await conform(nodes, 3));
  if (parts.includes("faults")) results.push(await followUnderFaults(nodes, messages, readers));
  const haproxy = parts.includes("redeploy") ? findHaproxy() : null;
  if (haproxy !== null) results.push(await writeWhileRedeploying(nodes, haproxy, messages));
  const chromium = parts.includes("browser") ? findChromium() : null;
  if (chromium !== null) results.push(await reloadInBrowser(nodes));
  const isKept = results.every(Boolean);
  if (isKept && parts.includes("redeploy") && haproxy === null)
    return skipped("the part redeploy needs haproxy (Debian: apt-get install haproxy)");
  if (isKept && parts.includes("browser") && chromium === null)
    return skipped("the part in a browser needs chromium");
  log(isKept ? "kept" : "BROKEN");
  return isKept;
}

const exitCode = await runProgram({
  name: "check durable-streams",
  about: `Checks streams over HTTP against the protocol's own tools, which are installed with npm on the first run.
conformance: the protocol's suite, without forks and subscriptions, on one handler and on three in turn.
faults: the protocol's client writes and follows while leaders and handlers are killed.
redeploy: it writes, flushes and restarts while three copies of a service behind haproxy are redeployed one by one.
Both use the client through the samples of docs/http-streams.md, as printed.
browser: Chromium reloads the page of examples/src/resumable-answer.ts in mid-answer.`,
  options: {
    parts: option.list("the parts to run", PARTS, PARTS),
    messages: option.integer("messages that the producer writes", 100_000, 1_000, 10_000_000),
    readers: option.integer("readers that follow the stream", 100, 1, 1_000),
  },
  run: check,
});
// After a failure, the guide's readers would go on trying for ever.
process.exit(exitCode);

import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";
import { tuneEngine } from "./engine-flags.js";
import { EXIT, exitCodeOf } from "./base/errors.js";
import { remedyFor } from "./group/healing/remedy.js";
import { neverWaitForStandardError } from "./log-lines/standard-streams.js";
import { startNode } from "./start-node.js";
import type { NodeParts, RunningNode } from "./running-node.js";
import type { GivenNodeOptions } from "./settings/given-options.js";
import { visibleLines } from "./base/visible-text.js";

/** A clean stop that takes longer than this has hung: the log is safe without it. */
const STOP_MS = 20_000;

/**
 * A whole node process: runs until a signal stops it or it fails, and exits with the status that says why.
 * @throws what `startNode` throws, before anything ran.
 */
export async function runNode(options: GivenNodeOptions, parts: NodeParts = {}): Promise<never> {
  tuneEngine();
  neverWaitForStandardError();
  // What nobody caught is a bug of ours: the process must not go on in a state that nobody has thought of (C6), neither
  // while it starts nor while it stops.
  const crash = new Promise<never>((_resolve, reject) => {
    process.on("uncaughtException", reject);
    process.on("unhandledRejection", reject);
  });
  const node = await Promise.race([startNode(options, parts), crash]).catch((error: unknown) => {
    throw withRemedy(error, options);
  });
  const stop = new Promise<"signal">((resolve) => {
    for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => resolve("signal"));
  });
  try {
    await Promise.race([stop, node.ended, crash]);
    await Promise.race([stopped(node), crash]);
  } catch (error) {
    process.stderr.write(`error: ${visibleLines(describe(withRemedy(error, options)))}\n`);
    process.exit(exitCodeOf(error));
  }
  process.exit(0);
}

/** Starting again does not help with damaged data, so the last message says what does. */
function withRemedy(error: unknown, options: GivenNodeOptions): unknown {
  if (!(error instanceof Error) || exitCodeOf(error) !== EXIT.damaged) return error;
  // The message about an older copy has its own remedy.
  if (!("code" in error && error.code === "OLDER_COPY")) error.message += `; ${remedyFor(options)}`;
  return error;
}

/** A typed error says what happened; of a bug it is asked where. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const isTyped = typeof (error as { readonly code?: unknown }).code === "string";
  return isTyped ? error.message : (error.stack ?? error.message);
}

/** @throws also what went wrong on the way without keeping the node from closing. */
async function stopped(node: RunningNode): Promise<void> {
  const timer = setTimeout(() => {
    process.stderr.write(
      `error: ${node.name} did not stop within ${STOP_MS} ms; its log is complete all the same\n`,
    );
    process.exit(exitCodeOf(null));
  }, STOP_MS);
  try {
    await node.close();
    await node.ended;
  } finally {
    clearTimeout(timer);
  }
}

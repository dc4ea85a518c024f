import { constants } from "node:os";
import { CliError, usageError } from "../base/errors.js";
import { EXIT } from "../base/exit-codes.js";
import { requireCluster, requireNode } from "../cluster-dir/directory.js";
import { signalNode, waitUntilGone } from "../cluster-dir/running.js";

/** The signals that terminate a node. After sending one, `killNode` waits for the process to exit. */
const DEADLY: readonly NodeJS.Signals[] = ["SIGKILL", "SIGTERM", "SIGINT", "SIGQUIT", "SIGABRT"];
const GONE_LIMIT_MS = 10_000;

export function parseSignal(text: string): NodeJS.Signals {
  const names = Object.keys(constants.signals) as NodeJS.Signals[];
  const wanted = text.trim().toUpperCase();
  const found = names.find(
    (name) => name === wanted || name === `SIG${wanted}` || String(constants.signals[name]) === wanted,
  );
  if (found !== undefined) return found;
  throw usageError(`--signal is "${text}", but must be a signal, as in SIGKILL, SIGTERM, SIGSTOP or SIGCONT`);
}

/**
 * Sends a signal to a node and returns its pid. After a terminating signal, waits for the process to exit.
 * @throws {CliError} NOT_RUNNING, NO_SUCH_NODE, NO_CLUSTER, or STILL_RUNNING if the process does not exit in time.
 */
export async function killNode(directory: string, name: string, signal: NodeJS.Signals): Promise<number> {
  const node = requireNode(requireCluster(directory), name);
  if (node.pid === null || !signalNode(directory, node, signal)) {
    throw new CliError("NOT_RUNNING", EXIT.refused, `${name} is not running`);
  }
  if (DEADLY.includes(signal)) {
    const left = await waitUntilGone(directory, [node], GONE_LIMIT_MS);
    if (left.length > 0) {
      throw new CliError(
        "STILL_RUNNING",
        EXIT.unavailable,
        `${name} (pid ${node.pid}) got ${signal}, but is still running after ${GONE_LIMIT_MS} ms`,
      );
    }
  }
  return node.pid;
}
